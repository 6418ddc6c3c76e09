/*
 * cairn_snapshot.c - cairn-snapshot: backups of running nodes and clusters. A row of the table for each command.
 */
#include "tools/snapshot/client/parts.h"

#include "base/version.h"
#include "tools/output.h"
#include "tools/scratch.h"

#include <signal.h>
#include <stdlib.h>

static const struct part {
    const char *name;
    int (*run)(int argc, char **argv);
    const char *help;
} parts[] = {
    {"backup", part_backup, "back up a running node or cluster into a repository"},
    {"list", part_list, "list the backups of a repository"},
    {"show", part_show, "describe one backup"},
    {"log", part_log, "search the archived log for the moment of a change"},
    {"verify", part_verify, "verify the checksums of a repository, or test a restore"},
    {"prune", part_prune, "delete old backups"},
    {"restore", part_restore, "restore a backup into a data directory, or into a running node or cluster"},
    {"push", part_push, "copy a repository to S3-compatible object storage"},
    {"pull", part_pull, "copy a repository from object storage to a directory"},
    {"export", part_export, "write a backup as an RDB file"},
    {"import", part_import, "import an RDB or append-only file into a running node or cluster"},
    {"inspect", part_inspect, "report what Cairn does not support in a running Redis or Valkey, or in a dump"},
};

enum { PARTS = sizeof parts / sizeof *parts };

static int usage(FILE *out, int status)
{
    fprintf(out, "usage: cairn-snapshot COMMAND [OPTIONS] ...\n\n");
    for (size_t i = 0; i < PARTS; i++)
        fprintf(out, "  %-10s%s\n", parts[i].name, parts[i].help);
    fprintf(out, "\n"
                 "\"cairn-snapshot COMMAND --help\" lists the options of a command.\n"
                 "The exit status is 0 on success, 1 on failure, and 2 for a usage error.\n");
    return status;
}

int main(int argc, char **argv)
{
    signal(SIGPIPE, SIG_IGN); /* a connection that ends is an error like others */
    if (argc > 1 && (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "help") == 0))
        return usage(stdout, 0);
    if (argc > 1 && strcmp(argv[1], "--version") == 0) {
        printf("cairn-snapshot %s\n", CAIRN_VERSION);
        return 0;
    }
    for (size_t i = 0; argc > 1 && i < PARTS; i++)
        if (strcmp(argv[1], parts[i].name) == 0)
            return output_finish("cairn-snapshot", scratch_run(argc - 1, argv + 1, parts[i].run));
    return usage(stderr, 2);
}
