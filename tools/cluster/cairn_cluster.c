/*
 * cairn_cluster.c - the table of commands, and the exit status.
 */
#include "tools/cluster/commands.h"
#include "tools/output.h"

#include <signal.h>

enum { EXIT_FAILED = 1, EXIT_USAGE = 2, EXIT_INTERRUPTED = 128 + SIGINT };

const struct command commands[] = {
    {.name = "check",
     .synopsis = "HOST:PORT [--json] [--accept CHECK,...] [--copies N] [--backup-age HOURS] [--certificate-days DAYS] "
                 "[--disk-free PERCENT]",
     .help = "report what is wrong or unsafe, with remedies; the exit status is 1 if there is a finding",
     .run = check_command},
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
    enum err e = arguments_parse(argv, &a);
    int status;

    if (e == ERR_CLOSED)
        return 0;
    if (e == OK)
        e = session_open(a, &s);
    if (e == OK)
        e = a->command->run(s, a);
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
