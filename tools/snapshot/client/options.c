/*
 * options.c - the tables of options that a command of cairn-snapshot has, its help, and its exit status.
 */
#include "tools/snapshot/client/options.h"

enum { WORDS_MAX = 64 };
enum { HELP_TABLE, OWN_TABLE, ADDRESS_TABLE, ACCESS_TABLE, TABLES };

static const char default_host[] = "127.0.0.1", default_port[] = "6379";

static void help_print(const struct command_words *c, const struct option_table tables[TABLES])
{
    printf("usage: cairn-snapshot %s\n\n%s\n", c->usage, c->about);
    if (c->count > 0)
        printf("Options:\n");
    option_print_help(&tables[OWN_TABLE]);
    if (c->link == NULL)
        return;
    printf("%sConnection options, as in redis-cli:\n", c->count > 0 ? "\n" : "");
    option_print_help(&tables[ADDRESS_TABLE]);
    option_print_help(&tables[ACCESS_TABLE]);
}

/* `words` has room for c->most. ERR_CLOSED: --help was printed. ERR_SYNTAX: the text says what is wrong. */
static enum err options_parse(const struct command_words *c, int argc, char **argv, const char **words, size_t *found)
{
    struct link_options unused, *l = c->link != NULL ? c->link : &unused;
    bool wants_help = false;
    const struct option_row help = {.name = "--help", .kind = OPTION_FLAG, .value = &wants_help};
    const struct option_row address[] = {
        {"--host", "-h", OPTION_TEXT, &l->host, "HOST", "the host of the node (default: 127.0.0.1)"},
        {"--port", "-p", OPTION_TEXT, &l->port, "PORT", "the port of the node (default: 6379)"},
        {"--socket", "-s", OPTION_TEXT, &l->socket, "PATH", "the node's Unix socket, instead of host and port"},
        {"--uri", "-u", OPTION_URL, l, "URL", "the node as redis://[[USER]:PASSWORD@]HOST[:PORT], or rediss://... for TLS"},
        {"--timeout", NULL, OPTION_NUMBER, &l->timeout_s, "SECONDS", "how long to wait for a reply (default: 600)"},
    };
    struct option_row access[LINK_OPTION_ROWS];
    const struct option_table tables[TABLES] = {
        [HELP_TABLE] = {.rows = &help, .count = 1},
        [OWN_TABLE] = {.rows = c->rows, .count = c->count},
        [ADDRESS_TABLE] = {.rows = address, .count = sizeof address / sizeof *address},
        [ACCESS_TABLE] = {.rows = access, .count = LINK_OPTION_ROWS},
    };
    struct option_parser parser = {.tables = tables, .table_count = c->link != NULL ? TABLES : ADDRESS_TABLE, .rest = argv + 1};
    struct option_item item;

    *l = (struct link_options){.host = default_host, .port = default_port, .timeout_s = 600};
    link_options_rows(l, access);
    *found = 0;
    while (parser.rest < argv + argc) {
        TRY(option_next(&parser, &item));
        if (wants_help) {
            help_print(c, tables);
            return ERR_CLOSED;
        }
        if (item.argument != NULL && *found == c->most)
            return err_set(ERR_SYNTAX, "too many arguments: %s", item.argument);
        if (item.argument != NULL)
            words[(*found)++] = item.argument;
    }
    return *found >= c->least ? OK : err_set(ERR_SYNTAX, "arguments are missing");
}

bool part_names_node(const struct link_options *l)
{
    return l->host != default_host || l->port != default_port || l->socket != NULL;
}

int part_run(const struct command_words *c, int argc, char **argv, enum err (*run)(const char **words, size_t count))
{
    const char *words[WORDS_MAX];
    size_t count;
    enum err e = options_parse(c, argc, argv, words, &count);

    if (e == ERR_CLOSED)
        return 0;
    if (e != OK) {
        fprintf(stderr, "cairn-snapshot %s: %s\nusage: cairn-snapshot %s\n", argv[0], err_text(), c->usage);
        return 2;
    }
    e = run(words, count);
    if (e != OK)
        fprintf(stderr, "cairn-snapshot %s: %s\n", argv[0], err_text());
    return e == OK ? 0 : 1;
}
