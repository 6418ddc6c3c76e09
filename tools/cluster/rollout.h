/*
 * rollout.h - what config and acl share: their words, and sending a change to all nodes and saving it there.
 *
 * (1) Nothing changes unless every node answers and can save.
 * (2) One node tries a change before the others get it.
 * (3) Every run saves on all nodes, because a node does not show whether a value has been saved.
 */
#ifndef CAIRN_TOOLS_CLUSTER_ROLLOUT_H
#define CAIRN_TOOLS_CLUSTER_ROLLOUT_H

#include "tools/cluster/settings.h"

enum { ROLLOUT_FILE_BYTES_MAX = 1 << 20 };

struct rollout {
    struct session *session;
    const struct arguments *arguments;
    struct slice verb;        /* such as "set"; empty if there is none */
    struct option_list words; /* the arguments after the verb, and then the lines of --file */
    struct buf file;
    struct settings settings;    /* the command reads them */
    bool changes[SETTING_KINDS]; /* the command sets this, so that the right files are saved */
    bool changes_logins;         /* of the nodes at each other */
    bool has_begun;              /* a node may have changed */
};

/* Runs a command, and says after its failure whether anything has changed. */
enum err rollout_run(struct session *s, const struct arguments *a, enum err (*run)(struct rollout *r)) WARN_UNUSED;

/* Checks (1). With --simulate it does not try to save. */
enum err rollout_prepare(struct rollout *r) WARN_UNUSED;

struct rollout_step {
    const void *context;
    /* Adds the commands for one node, if it needs any. */
    void (*change)(const void *context, const struct node_settings *n, struct net_call *call);
    /* Optional. Adds the commands that restore the first node if it accepts no new connection after the change. */
    void (*undo)(const void *context, const struct node_settings *n, struct net_call *call);
};

/* Returns OK when all nodes have applied and saved the step. With --simulate it does nothing. */
enum err rollout_apply(struct rollout *r, const struct rollout_step *step) WARN_UNUSED;

void rollout_print_result(const struct rollout *r);

#endif
