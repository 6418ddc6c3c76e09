/*
 * activity.h - finds out whether applications use the active region. Its standby cannot tell a lost site from a cut link, but the
 * operator's machine may have another way there.
 */
#ifndef CAIRN_TOOLS_CLUSTER_ACTIVITY_H
#define CAIRN_TOOLS_CLUSTER_ACTIVITY_H

#include "cluster/admin/census.h"

enum { ACTIVITY_TEXT_SIZE = 512 };

struct activity {
    char answering[ACTIVITY_TEXT_SIZE]; /* names the active region and some of its nodes that answer; "" if none does */
    char use[ACTIVITY_TEXT_SIZE];       /* why the region counts as being in use; "" if it is gone or has proved to be idle */
    bool has_removed_standby;           /* a group has removed all its standby nodes */
    struct buf removed, listed;         /* the IDs that the answering nodes have removed, and those of their standby nodes, with commas */
    struct buf standby_removals;        /* if that region is silent: a line for each standby node, with its address and the removed IDs */
};

/* The seed of the census is a standby node. This takes a few seconds. Finish `out` in any case. */
enum err activity_probe(const struct admin *a, const struct census *c, struct activity *out) WARN_UNUSED;

void activity_fini(struct activity *a);

/* Whether the active region answers, and would ignore a promotion by these nodes (rule R3). `ids` is a list with commas. */
bool activity_has_removed(const struct activity *a, struct slice ids);

/* False for the commands of nodes, tools and monitoring. The name is in lower case, and may be followed by "|subcommand". */
bool activity_is_application_command(struct slice name);

/* The address of a standby node which knows that one of these nodes has been removed, or an empty slice. */
struct slice activity_standby_remover(const struct activity *a, struct slice ids);

#endif
