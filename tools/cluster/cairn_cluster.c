/*
 * cairn_cluster.c - the table of commands, and the exit status.
 */
#include "cluster/admin/repair_hold.h"
#include "tools/cluster/commands.h"
#include "tools/output.h"

#include <signal.h>

enum { EXIT_FAILED = 1, EXIT_USAGE = 2, EXIT_INTERRUPTED = 128 + SIGINT };

/* Scripts may pass the same options to all commands for slots, which ignore those that they do not need. */
#define SLOT_OPTIONS "--from --to --slots --range --weight --timeout"

const struct command commands[] = {
    {.name = "create",
     .synopsis = "HOST:PORT... [--copies N] [--shards N] [--force] [--no-save] [--simulate] [--timeout SECONDS]",
     .help = "make a cluster of these empty nodes, with the users and archive settings of the first",
     .words_max = COMMAND_WORDS_MAX,
     .holds_repair = true,
     .run = create_command},
    {.name = "add",
     .synopsis = "HOST:PORT NEW... [--replica-of ID] [--copies N] [--shards N] [--force] [--no-save] [--simulate] [--timeout SECONDS]",
     .help = "add empty nodes as missing copies, new shards or a standby region, and give new shards their slots",
     .words_min = 1,
     .words_max = COMMAND_WORDS_MAX,
     .holds_repair = true,
     .run = add_command},
    {.name = "remove",
     .synopsis = "HOST:PORT (ID... | --region NAME) [--copies N] [--shards N] [--force] [--no-save] [--simulate] [--timeout SECONDS]",
     .help = "remove these nodes; a shard whose nodes are all named gives its slots away first",
     .words_min = 1,
     .words_max = COMMAND_WORDS_MAX,
     .holds_repair = true,
     .run = remove_command},
    {.name = "replace",
     .synopsis = "HOST:PORT ID NEW [--force] [--no-save] [--simulate] [--timeout SECONDS]",
     .help = "let an empty node take the place of a working or dead one",
     .words_min = 2,
     .words_max = 2,
     .holds_repair = true,
     .run = replace_command},
    {.name = "restart",
     .synopsis = "HOST:PORT --command COMMAND [--region NAME] [--start-over] [--force] [--simulate] [--timeout SECONDS]",
     .help = "run a command that restarts or upgrades a node, for each node in a safe order",
     .holds_repair = true,
     .run = restart_command},
    {.name = "switchover",
     .synopsis = "HOST:PORT [--to REGION] [--yes] [--simulate] [--timeout SECONDS]",
     .help = "exchange the roles of the active and the standby region, without losing a write",
     .holds_repair = true,
     .run = switchover_command},
    {.name = "promote",
     .synopsis = "HOST:PORT [--force] [--ignore-active] [--yes] [--simulate] [--timeout SECONDS]",
     .help = "make the standby region of HOST:PORT active after the other region has been lost",
     .run = promote_command},
    {.name = "rehearse",
     .synopsis = "HOST:PORT (begin [--clients NETWORK,...] | end) [--force] [--timeout SECONDS]",
     .help = "promote a disposable copy of the standby region, cut off from production; or discard it",
     .words_min = 1,
     .words_max = 1,
     .run = rehearse_command},
    {.name = "check",
     .synopsis = "HOST:PORT [--json] [--accept CHECK,...] [--copies N] [--backup-age HOURS] [--certificate-days DAYS] "
                 "[--disk-free PERCENT] [--standby-lag SECONDS]",
     .help = "report what is wrong or unsafe, with remedies; the exit status is 1 if there is a finding",
     .run = check_command},
    {.name = "config",
     .synopsis =
         "HOST:PORT [get PATTERN ... | set NAME VALUE ...] [--region NAME] [--file FILE] [--no-save] [--timeout SECONDS] [--simulate]",
     .help = "show the directives that differ between nodes, or get directives, or set and save them on all nodes",
     .words_max = COMMAND_WORDS_MAX,
     .takes_dashes = true,
     .run = config_command},
    {.name = "acl",
     .synopsis = "HOST:PORT [list | setuser NAME RULE ... | deluser NAME ... | copy [NAME ...]] [--region NAME] [--file FILE] "
                 "[--no-save] [--simulate]",
     .help = "show the users, or change and save them on all nodes; copy gives all nodes the users of HOST:PORT",
     .words_max = COMMAND_WORDS_MAX,
     .takes_dashes = true,
     .run = acl_command},
    {.name = "secret",
     .synopsis = "HOST:PORT (generate | set SECRET | set --file FILE | off) [--no-save] [--simulate] [--timeout SECONDS]",
     .help = "turn on, change or turn off the cluster-secret of all nodes, without an outage",
     .words_min = 1,
     .words_max = 2,
     .takes_dashes = true,
     .holds_repair = true,
     .run = secret_command},
    {.name = "tls",
     .synopsis = "HOST:PORT (on | off) [--no-save] [--simulate] [--timeout SECONDS]",
     .help = "turn TLS between the nodes on or off, without an outage; each node needs port, tls-port and cluster-port",
     .words_min = 1,
     .words_max = 1,
     .holds_repair = true,
     .run = tls_command},
    {.name = "status",
     .synopsis = "HOST:PORT",
     .other_options = SLOT_OPTIONS " --simulate",
     .help = "print the slots and the migrations of each master, and the lag of its standby",
     .run = status_command},
    {.name = "move",
     .synopsis = "HOST:PORT --to ID (--from ID --slots N | --range A-B ...) [--simulate]",
     .other_options = SLOT_OPTIONS,
     .help = "move slots to one master",
     .holds_repair = true,
     .run = move_command},
    {.name = "rebalance",
     .synopsis = "HOST:PORT [--weight ID=W ...] [--by slots|bytes] [--simulate]",
     .other_options = SLOT_OPTIONS,
     .help = "distribute the slots among all masters, including empty ones, in proportion to their weights",
     .holds_repair = true,
     .run = rebalance_command},
    {.name = "cancel",
     .synopsis = "HOST:PORT",
     .other_options = SLOT_OPTIONS,
     .help = "cancel all running migrations",
     .run = cancel_command},
    {.name = "verify",
     .synopsis = "HOST:PORT [--timeout SECONDS]",
     .other_options = SLOT_OPTIONS " --simulate",
     .help = "compare every master with its replicas while they serve, and print the keys that differ",
     .run = verify_command},
    {0},
};

static int report(enum err e)
{
    if (e == OK)
        return 0;
    if (session_is_interrupted())
        return EXIT_INTERRUPTED;
    if (e == ERR_SYNTAX) {
        arguments_print_usage();
        session_complain("error: %s", err_text());
        return EXIT_USAGE;
    }
    if (e != ERR_REPLIED)
        session_complain("%s", err_text());
    return EXIT_FAILED;
}

static int run(char **argv)
{
    const struct arguments *a;
    struct session *s = NULL;
    struct repair_hold *hold = NULL;
    enum err e = arguments_parse(argv, &a);
    int status;

    if (e == ERR_CLOSED)
        return 0;
    if (e == OK)
        e = session_open(a, &s);
    if (e == OK && a->command->holds_repair && !a->simulate)
        hold = repair_hold_begin(&s->admin, &s->first);
    if (e == OK)
        e = a->command->run(s, a);
    repair_hold_end(hold);
    status = report(e);
    session_close(s);
    return status;
}

int main(int argc, char **argv)
{
    (void)signal(SIGPIPE, SIG_IGN);
    (void)setvbuf(stdout, NULL, _IOLBF, 0); /* progress reaches a pipe at once */
    return argc > 0 ? output_finish("cairn-cluster", run(argv)) : EXIT_USAGE;
}
