/*
 * arguments.h - the command line of cairn-cluster.
 */
#ifndef CAIRN_TOOLS_CLUSTER_ARGUMENTS_H
#define CAIRN_TOOLS_CLUSTER_ARGUMENTS_H

#include "base/types.h"
#include "tools/cli/link_options.h"

struct command;

/* The strings are borrowed from the command line, and are NULL for an option that was not given. */
struct arguments {
    const struct command *command;
    const char *node;         /* the first HOST:PORT, or a URL */
    struct option_list words; /* the arguments after it */
    struct link_options link;
    bool ask_password, simulate, yes;
    const char *region;
    msec_t timeout_ms; /* -1 if it was not given */

    /* create, add, remove, replace and restart */
    const char *shards, *replica_of, *restart_command;
    bool force, start_over;

    /* promote and rehearse */
    bool ignore_active;
    struct option_list clients;

    /* move and rebalance */
    const char *from, *to, *by;
    long slots;
    struct option_list ranges, weights;

    /* check */
    bool json;
    struct option_list accepted;
    const char *copies, *backup_age, *certificate_days, *disk_free, *standby_lag;

    /* config and acl */
    const char *file;
    bool no_save;
};

/* Call this once. It returns ERR_CLOSED after printing the help or the version, and ERR_SYNTAX for a usage error. */
enum err arguments_parse(char **argv, const struct arguments **out) WARN_UNUSED;

/* Prints the synopsis of the command that was given, or of the program, to the standard error. */
void arguments_print_usage(void);

#endif
