/*
 * target.h - where keys go: a running node, or a cluster, whose slots are followed while they move.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_CLIENT_TARGET_H
#define CAIRN_TOOLS_SNAPSHOT_CLIENT_TARGET_H

#include "base/types.h"
#include "tools/snapshot/client/link.h"

struct target;

enum err target_open(const struct link_options *o, struct target **out) WARN_UNUSED;
void target_close(struct target *t); /* accepts NULL */

/* Calls `visit` with a connection to the server, or to each master of the cluster including those without slots, until it fails. */
enum err target_each_master(struct target *t, void *context, enum err (*visit)(void *context, struct link *master)) WARN_UNUSED;

/*
 * A server at its limit accepts keys and evicts them again. After target_watch_evictions, target_check_evictions fails if a target that
 * was empty has evicted keys since. For any other it prints a warning, because those may have been keys of its clients.
 */
enum err target_watch_evictions(struct target *t, bool is_empty) WARN_UNUSED;
enum err target_check_evictions(struct target *t) WARN_UNUSED;

/* Database db from here on; a cluster has 0 only. */
enum err target_select(struct target *t, uint64_t db) WARN_UNUSED;

/* Restores keys. replace: one that is there is overwritten; else it stays as it is. */
enum { TARGET_BATCH_MAX = 256 };
struct target_key {
    struct slice name, payload;
    int64_t expire_ms; /* 0: none */
};
enum err target_put(struct target *t, const struct target_key *keys, size_t count, bool replace) WARN_UNUSED;

/* Whether no node of it holds a key. */
enum err target_is_empty(struct target *t, bool *out) WARN_UNUSED;
bool target_same_node(const struct target *t, slot_t a, slot_t b);
/*
 * A frame of SNAPSHOT SLOTS to the node that has the slot. *taken false: not this one, and nothing was changed; *refused: nor any other.
 */
enum err target_load(struct target *t, slot_t slot, uint64_t db, struct slice frame, bool *taken, bool *refused) WARN_UNUSED;

struct target_figures {
    uint64_t restored, kept; /* kept: was there, and replace was not said */
};
void target_figures(const struct target *t, struct target_figures *out);

#endif
