/*
 * slot_map.h - the masters, their slots and their migrations, for status, move, rebalance, cancel and verify.
 *
 * These commands take no census, because their users need not be allowed to run INFO (docs/users.md).
 */
#ifndef CAIRN_TOOLS_CLUSTER_SLOT_MAP_H
#define CAIRN_TOOLS_CLUSTER_SLOT_MAP_H

#include "cluster/admin/node_table.h"
#include "tools/cluster/session.h"

enum { SLOT_SET_TEXT_SIZE = 128 };

struct slot_set {
    bool has[SLOTS];
};

struct slot_range {
    unsigned first, end; /* `end` is not part of it */
};

unsigned slot_set_count(const struct slot_set *set);

/* Finds the range after *range, which begins zeroed. It returns false at the end. */
bool slot_set_next(const struct slot_set *set, struct slot_range *range);

/* Writes the first few ranges, and returns `out`. The texts of the macros here live until the end of the enclosing block. */
const char *slot_set_print(const struct slot_set *set, char out[SLOT_SET_TEXT_SIZE]);
#define SLOT_SET_TEXT(set) slot_set_print((set), (char[SLOT_SET_TEXT_SIZE]){0})

struct slot_map {
    struct session *session;
    const struct admin *admin;
    struct node_table table; /* as the first node lists it */
};

/* Reads the map, and runs a command on it. */
enum err slot_map_run(struct session *s, const struct arguments *a,
                      enum err (*run)(const struct slot_map *m, const struct arguments *a)) WARN_UNUSED;

static inline bool slot_map_is_live_master(const struct node_row *node)
{
    return node->is_master && !node->is_failed;
}

/* A node loses its address when another node, such as itself with an empty disk, answers there. */
static inline bool slot_map_has_address(const struct node_row *node)
{
    return node->endpoint.host[0] != '\0';
}

/* Writes the address as CLUSTER NODES does, without brackets. */
const char *slot_map_print_address(const struct node_row *node, char out[NET_ENDPOINT_TEXT_SIZE]);
#define SLOT_MAP_ADDRESS(node) slot_map_print_address((node), (char[NET_ENDPOINT_TEXT_SIZE]){0})

/* The owner of a slot, and the slots of an owner. NULL stands for no owner. */
const struct node_row *slot_map_owner(const struct node_table *t, unsigned slot);
void slot_map_slots_of(const struct slot_map *m, const struct node_row *owner, struct slot_set *out);

/* Finds a live master by a prefix of its ID or by its address. */
enum err slot_map_find(const struct slot_map *m, struct slice name, const struct node_row **out) WARN_UNUSED;

enum err slot_map_check_has_slots(const struct slot_map *m) WARN_UNUSED;

/* Fails if a master with slots is down or does not answer, and warns of slots without an owner. */
enum err slot_map_check_masters(const struct slot_map *m) WARN_UNUSED;

/* A field of an item of CLUSTER GETSLOTMIGRATIONS, or "". */
const char *slot_map_migration_text(const struct answer *migration, const char *field);
void slot_map_print_migration(const struct answer *migration);

#endif
