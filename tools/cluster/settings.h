/*
 * settings.h - the settings and the users that each node has, and how they differ.
 */
#ifndef CAIRN_TOOLS_CLUSTER_SETTINGS_H
#define CAIRN_TOOLS_CLUSTER_SETTINGS_H

#include "cluster/admin/census.h"
#include "tools/cluster/session.h"

enum setting_kind { SETTING_DIRECTIVE, SETTING_USER, SETTING_KINDS };

/* A directive with its value, or a user with its rules. A zero byte follows the value. */
struct setting {
    struct slice name, value;
};

struct setting_list {
    struct setting *items; /* sorted by name */
    size_t count;
};

struct node_settings {
    const struct census_node *node;
    struct setting_list lists[SETTING_KINDS];
    struct answer replies; /* the lists point into them */
};

struct settings {
    struct census *census;
    struct node_settings *nodes; /* those that have answered, in the order of their addresses, with the standby last */
    size_t count, wanted;        /* the second includes those that have not answered */
};

/*
 * Reads all users, all listed directives, and the named directives. It complains of each node that fails, and leaves it out. It
 * asks only the nodes of `region`, unless that is NULL. Call settings_fini in any case.
 */
enum err settings_read(struct session *s, const char *region, const struct option_list *directives, struct settings *out) WARN_UNUSED;
void settings_fini(struct settings *all);

static inline bool settings_are_complete(const struct settings *all)
{
    return all->count == all->wanted;
}

/* The data of the result is NULL if the node has no such directive or user. */
struct slice settings_value(const struct node_settings *n, enum setting_kind kind, struct slice name);
struct slice settings_any_value(const struct settings *all, enum setting_kind kind, struct slice name); /* of the first node that has one */

static inline struct slice settings_directive(const struct node_settings *n, const char *name)
{
    return settings_value(n, SETTING_DIRECTIVE, slice_str(name));
}

/* Lists every name that any node has. The caller frees the items. */
struct setting_list settings_names(const struct settings *all, enum setting_kind kind);

/* A directive that a node's version lacks is no difference, but a missing user is. */
bool settings_differ(const struct settings *all, enum setting_kind kind, struct slice name);

/* The nodes of the standby region, or the others. The result borrows from `all`. */
struct settings settings_of_region(const struct settings *all, bool standby);

/* These hide secrets. The first prints one line if the nodes agree, and otherwise each value with its nodes. */
void settings_print(const struct settings *all, enum setting_kind kind, struct slice name);
void settings_print_value(enum setting_kind kind, struct setting setting);
void settings_print_rule(struct slice rule);

#endif
