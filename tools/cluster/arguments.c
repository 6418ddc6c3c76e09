/*
 * arguments.c - the tables of options, and the help. Options may stand anywhere, also before the command.
 */
#include "tools/cluster/arguments.h"

#include "base/version.h"
#include "tools/cluster/commands.h"

#include <stdio.h>

static struct arguments given = {
    .timeout_ms = -1,
    .by = "slots",
};
static bool wants_help, wants_version;

/* Scripts abbreviate these options and those of the connection. A further row here could make an abbreviation ambiguous. */
static const struct option_row basic_rows[] = {
    {"--help", "-h", OPTION_FLAG, &wants_help, NULL, "print this help"},
    {"--simulate", NULL, OPTION_FLAG, &given.simulate, NULL, "print the plan, but change nothing"},
    {"--timeout", NULL, OPTION_SECONDS, &given.timeout_ms, "SECONDS",
     "how long to wait without progress (default: 120), or in verify for a replica that lags (default: 60)"},
    {"--from", NULL, OPTION_TEXT, &given.from, "ID", "move: the master that gives up slots"},
    {"--to", NULL, OPTION_TEXT, &given.to, "ID", "move: the master that receives the slots; switchover: the region that becomes active"},
    {"--slots", NULL, OPTION_NUMBER, &given.slots, "N", "move: the number of slots to take from --from"},
    {"--range", NULL, OPTION_LIST, &given.ranges, "A-B", "move: these slots, from whichever masters own them"},
    {"--weight", NULL, OPTION_LIST, &given.weights, "ID=W", "rebalance: a master's weight (default: 1; 0 empties it)"},
};

/* New options belong here. */
static const struct option_row further_rows[] = {
    {"--shards", NULL, OPTION_TEXT, &given.shards, "N", "the number of shards afterwards (default: as many as the nodes make)"},
    {"--replica-of", NULL, OPTION_TEXT, &given.replica_of, "ID", "add: make the new nodes replicas in this node's shard"},
    {"--force", NULL, OPTION_FLAG, &given.force, NULL,
     "accept an outage, fewer copies or zones, or that nodes which are down miss a removal; promote: all other standby nodes are down"},
    {"--region", NULL, OPTION_TEXT, &given.region, "NAME",
     "remove: all nodes of this standby region; restart, config, acl: only this region"},
    {"--yes", NULL, OPTION_FLAG, &given.yes, NULL, "switchover, promote: do not ask for confirmation on a terminal"},
    {"--ignore-active", NULL, OPTION_FLAG, &given.ignore_active, NULL,
     "promote: go on although the active region is in use; its later writes will be undone"},
    {"--clients", NULL, OPTION_LIST, &given.clients, "NETWORK,...", "rehearse: the addresses from which test applications may connect"},
    {"--command", NULL, OPTION_TEXT, &given.restart_command, "COMMAND", "restart: a shell command for $CAIRN_NODE_HOST, $CAIRN_NODE_PORT"},
    {"--start-over", NULL, OPTION_FLAG, &given.start_over, NULL, "restart: include the nodes that an interrupted run has restarted"},
    {"--json", NULL, OPTION_FLAG, &given.json, NULL, "check: print the findings as JSON"},
    {"--accept", NULL, OPTION_LIST, &given.accepted, "CHECK,...", "check: the findings of these checks do not count"},
    {"--copies", NULL, OPTION_TEXT, &given.copies, "N", "the number of copies of each shard, including its master"},
    {"--backup-age", NULL, OPTION_TEXT, &given.backup_age, "HOURS", "check: the maximum age of the newest backup (default: 48)"},
    {"--certificate-days", NULL, OPTION_TEXT, &given.certificate_days, "DAYS", "check: how long certificates must last (default: 14)"},
    {"--disk-free", NULL, OPTION_TEXT, &given.disk_free, "PERCENT", "check: how much of each disk must be free (default: 10)"},
    {"--standby-lag", NULL, OPTION_TEXT, &given.standby_lag, "SECONDS", "check: how far a standby region may be behind (default: 60)"},
    {"--by", NULL, OPTION_TEXT, &given.by, "slots|bytes", "rebalance: with bytes, also count the sizes of the slots (default: slots)"},
    {"--file", NULL, OPTION_TEXT, &given.file, "FILE",
     "config, acl, secret: further arguments, such as passwords, one per line; - is the standard input"},
    {"--no-save", NULL, OPTION_FLAG, &given.no_save, NULL, "change the running nodes, but not their files"},
    {"--version", NULL, OPTION_FLAG, &wants_version, NULL, "print the version"},
};

static struct option_row link_rows[LINK_OPTION_ROWS];

static const struct option_row access_rows[] = {
    {"--tls-ciphers", NULL, OPTION_TEXT, &given.link.ciphers, "LIST", "the ciphers for TLS 1.2, separated by colons"},
    {"--tls-ciphersuites", NULL, OPTION_TEXT, &given.link.ciphersuites, "LIST", "the cipher suites for TLS 1.3, separated by colons"},
    {"--password", NULL, OPTION_TEXT, &given.link.password, "TEXT", "the same as --pass"},
    {"--askpass", NULL, OPTION_FLAG, &given.ask_password, NULL, "ask for the password; -a and REDISCLI_AUTH are then ignored"},
};

enum { BASIC, FURTHER, LINK, ACCESS, TABLES };

static const struct option_table tables[TABLES] = {
    [BASIC] = {basic_rows, sizeof basic_rows / sizeof *basic_rows, true},
    [FURTHER] = {further_rows, sizeof further_rows / sizeof *further_rows, false},
    [LINK] = {link_rows, LINK_OPTION_ROWS, true},
    [ACCESS] = {access_rows, sizeof access_rows / sizeof *access_rows, true},
};

/* ---- Help ---- */

static void print_synopsis(FILE *out)
{
    fputs("usage: cairn-cluster ", out);
    for (const struct command *c = commands; c->name != NULL; c++)
        fprintf(out, "%c%s", c == commands ? '{' : ',', c->name);
    fputs("} HOST:PORT ...\n", out);
}

void arguments_print_usage(void)
{
    if (given.command != NULL)
        fprintf(stderr, "usage: cairn-cluster %s %s\n", given.command->name, given.command->synopsis);
    else
        print_synopsis(stderr);
}

static void print_help(void)
{
    print_synopsis(stdout);
    puts("\nCommands:");
    for (const struct command *c = commands; c->name != NULL; c++)
        printf("  %s %s\n      %s\n", c->name, c->synopsis, c->help);
    puts(
        "\nHOST:PORT is the address of any node. An ID is a node ID, a unique prefix of one, or the node's host:port.\n"
        "Ctrl-C ends only the tool: migrations that have started continue until you run cancel.\n"
        "\nOptions:");
    option_print_help(&tables[BASIC]);
    option_print_help(&tables[FURTHER]);
    puts("\nConnection options, as in redis-cli. They apply to every node:");
    option_print_help(&tables[LINK]);
    option_print_help(&tables[ACCESS]);
    puts(
        "\nThe password may also come from CAIRN_PASSWORD or REDISCLI_AUTH, and the user from CAIRN_USER. In place of the first\n"
        "HOST:PORT you can give redis://[[USER]:PASSWORD@]HOST:PORT, or rediss:// for TLS.\n"
        "\nThe exit status is 0 on success, 1 on failure, 2 for a usage error, and 130 after Ctrl-C.");
}

/* ---- Parsing ---- */

static bool names_option(const char *text, const char *option)
{
    for (const char *at = text; at != NULL && (at = strstr(at, option)) != NULL; at++)
        if (strchr(" ])\n", at[strlen(option)]) != NULL)
            return true;
    return false;
}

static enum err take_argument(struct option_parser *parser, const char *word)
{
    if (given.node != NULL) {
        option_list_add(&given.words, word);
    } else if (given.command != NULL) {
        given.node = word;
    } else {
        for (const struct command *c = commands; c->name != NULL; c++)
            if (strcmp(c->name, word) == 0)
                given.command = c;
        if (given.command == NULL)
            return err_set(ERR_SYNTAX, "the first argument is not a command");
        parser->takes_dashes = given.command->takes_dashes;
    }
    return OK;
}

static enum err check_against_command(const struct option_list *options)
{
    const struct command *c = given.command;

    if (c == NULL || given.node == NULL || (given.words.count < c->words_min && given.region == NULL))
        return err_set(ERR_SYNTAX, "arguments are missing");
    if (given.words.count > c->words_max)
        return err_set(ERR_SYNTAX, "too many arguments");
    for (size_t i = 0; i < options->count; i++)
        if (!names_option(c->synopsis, options->items[i]) && !names_option(c->other_options, options->items[i]))
            return err_set(ERR_SYNTAX, "%s has no %s", c->name, options->items[i]);
    return OK;
}

enum err arguments_parse(char **argv, const struct arguments **out)
{
    static struct option_list options;
    struct option_parser parser = {.tables = tables, .table_count = TABLES, .rest = argv + 1, .guards_values = true};
    struct option_item item;

    link_options_rows(&given.link, link_rows);
    while (*parser.rest != NULL && !wants_help && !wants_version) {
        TRY(option_next(&parser, &item));
        if (item.argument != NULL)
            TRY(take_argument(&parser, item.argument));
        else if (item.table == &tables[BASIC] || item.table == &tables[FURTHER])
            option_list_add(&options, item.row->name);
    }
    if (wants_help)
        print_help();
    if (wants_version)
        puts("cairn-cluster " CAIRN_VERSION);
    if (wants_help || wants_version)
        return ERR_CLOSED;
    TRY(check_against_command(&options));
    *out = &given;
    return OK;
}
