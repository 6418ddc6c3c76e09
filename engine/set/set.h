/*
 * set.h - the working set: the objects in memory per slot, over the store, bounded by a budget.
 *
 * Commands reach it through transactions (txn.h). This header is for its owner and for commands about the whole keyspace. It
 * includes what each layer offers to them. Any thread may call a function unless its comment says otherwise.
 */
#ifndef CAIRN_ENGINE_SET_SET_H
#define CAIRN_ENGINE_SET_SET_H

#include "engine/set/cache/memory.h"
#include "engine/set/maintain/maintain.h"
#include "engine/set/slot/keyspace.h"
#include "engine/set/slot/long_hold.h"
#include "engine/set/txn/flush.h"
#include "engine/set/txn/rows/random.h"
#include "engine/set/writer/durable.h"

struct store;
struct journal;

struct set_options {
    struct store *store;           /* open; outlives the set */
    const struct journal *journal; /* outlives the set */
    unsigned databases;            /* 1 .. SET_DATABASES_MAX: what commands may name. Others are kept, and replayed */
    lsn_t log_first;               /* positions before it are gone from the log; 0: none */
    uint64_t budget_bytes;         /* objects in memory; may be changed at run time */
    uint64_t dirty_bytes_max;      /* drain at this much */
    uint64_t log_bytes_max;        /* drain when the log behind the floor is this long */
};

enum err set_open(const struct set_options *options, struct set **out) WARN_UNUSED;

/* Stops background threads; drains nothing by itself (set_drain before, for a clean stop). */
void set_close(struct set *s);

/*
 * The end of replay: the floor may move, the keeper (expiry, garbage) starts. Before that only replay may run. ERR_INVALID: a database
 * behind options.databases holds keys. Nothing was lost; the set is to be opened with more databases.
 */
enum err set_start(struct set *s) WARN_UNUSED;

/* ---- Figures ---- */

struct set_figures {
    uint64_t bytes, dirty_bytes, objects, budget_bytes;
    uint64_t hits, misses, loads, evictions, expired, drains, drained_objects, drain_ingests, drain_batches, hints_pruned;
    uint64_t garbage_keys; /* deleted, but their elements are still in the store */
    uint64_t freed_later;        /* large values whose memory or rows were left to be freed after the command */
    uint64_t index_bytes;        /* of the indexes of cold keys (key_index.h); not part of bytes or budget_bytes */
    uint64_t index_hits, index_misses; /* overwrites of cold keys that needed no read; look-ups for one that found no entry */
    bool index_building;
    uint64_t stalls;             /* ms that changes waited for the writer */
    uint64_t delay_us, delayed;  /* of each change, because compaction is behind; and how many had to wait */
};
void set_figures(struct set *s, struct set_figures *out);

/*
 * It does not wait for the slot, so it may see a part of a running transaction.
 * commands: of clients, about keys of this slot alone; since the database was last emptied, modulo 2^32.
 */
struct set_slot_figures {
    uint64_t keys, commands;
};
void set_slot_figures(struct set *s, unsigned db, slot_t slot, struct set_slot_figures *out);
/* What the objects of a slot that are in memory take there. Looks at each of them, or repeats its last result if the slot is busy. */
uint64_t set_slot_memory_bytes(struct set *s, unsigned db, slot_t slot);
/* For slots from `first` on, what they take on disk: an estimate, without what is in memory only. Reads indexes of files. */
void set_slot_disk_bytes(struct set *s, unsigned db, slot_t first, size_t count, uint64_t *bytes);

#endif
