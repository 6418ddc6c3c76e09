/*
 * commands.h - the commands of cairn-cluster.
 */
#ifndef CAIRN_TOOLS_CLUSTER_COMMANDS_H
#define CAIRN_TOOLS_CLUSTER_COMMANDS_H

#include "tools/cluster/session.h"

enum { COMMAND_WORDS_MAX = 4096 };

struct command {
    const char *name;
    const char *synopsis;      /* the command takes the options that are named here, and the connection options */
    const char *other_options; /* further options that it accepts, separated by spaces, or NULL */
    const char *help;
    size_t words_min, words_max; /* the arguments after the first HOST:PORT */
    bool takes_dashes;           /* see struct option_parser */
    bool holds_repair;           /* self-repair waits while it runs */

    /* ERR_SYNTAX gives the exit status 2, and other errors give 1. The error's text is printed, except for ERR_REPLIED. */
    enum err (*run)(struct session *s, const struct arguments *a);
};

extern const struct command commands[]; /* up to a row without a name */

enum err check_command(struct session *s, const struct arguments *a) WARN_UNUSED;
enum err config_command(struct session *s, const struct arguments *a) WARN_UNUSED;
enum err acl_command(struct session *s, const struct arguments *a) WARN_UNUSED;
enum err status_command(struct session *s, const struct arguments *a) WARN_UNUSED;
enum err move_command(struct session *s, const struct arguments *a) WARN_UNUSED;
enum err rebalance_command(struct session *s, const struct arguments *a) WARN_UNUSED;
enum err cancel_command(struct session *s, const struct arguments *a) WARN_UNUSED;
enum err verify_command(struct session *s, const struct arguments *a) WARN_UNUSED;

/* bus_commands.c */
enum err secret_command(struct session *s, const struct arguments *a) WARN_UNUSED;
enum err tls_command(struct session *s, const struct arguments *a) WARN_UNUSED;

/* regions.c and rehearse.c */
enum err rehearse_command(struct session *s, const struct arguments *a) WARN_UNUSED;
enum err switchover_command(struct session *s, const struct arguments *a) WARN_UNUSED;
enum err promote_command(struct session *s, const struct arguments *a) WARN_UNUSED;

/* reshape.c and restart.c */
enum err create_command(struct session *s, const struct arguments *a);
enum err add_command(struct session *s, const struct arguments *a);
enum err remove_command(struct session *s, const struct arguments *a);
enum err replace_command(struct session *s, const struct arguments *a);
enum err restart_command(struct session *s, const struct arguments *a);

#endif
