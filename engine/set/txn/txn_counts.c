/*
 * txn_counts.c - adds the keys that a transaction creates and deletes to the totals of their databases, in one step with its frame.
 */
#include "engine/set/txn/txn_priv.h"

#include "engine/set/slot/counts.h"

#include <sched.h>

/* DBSIZE locks nothing. It must not see the key that a RENAME has created before the other one is deleted. */
void txn_count(struct txn *t, struct space *space, slot_t number, int keys, int expires)
{
    if (atomic_load_explicit(&t->set->modes.hidden_count, memory_order_relaxed) > 0 && atomic_load(&t->set->modes.hidden[number])) {
        set_count(t->set, space, number, keys, expires);
        return;
    }
    if (t->changes.unshown.space != space)
        txn_show_counts(t);
    space_add_keys(space, number, keys);
    space->slots[number].expires += (uint64_t)(int64_t)expires;
    t->changes.unshown.space = space;
    t->changes.unshown.keys += keys;
    t->changes.unshown.expires += expires;
}

static void add_to_totals(struct txn *t)
{
    if (t->changes.unshown.keys != 0)
        atomic_fetch_add_explicit(&t->changes.unshown.space->keys, (uint64_t)t->changes.unshown.keys, memory_order_relaxed);
    if (t->changes.unshown.expires != 0)
        atomic_fetch_add_explicit(&t->changes.unshown.space->expires, (uint64_t)t->changes.unshown.expires, memory_order_relaxed);
    t->changes.unshown.space = NULL;
    t->changes.unshown.keys = t->changes.unshown.expires = 0;
}

/*
 * Transactions of different slots could add to the count in another order than the log's, and DBSIZE would then report a number that the
 * database had at no position. Writers do not exclude each other. Readers go first, since they take only a moment.
 */
void txn_counts_begin(struct txn *t)
{
    struct space *space = t->changes.unshown.space;

    for (;;) {
        atomic_fetch_add(&space->count_writers, 1);
        if (atomic_load(&space->count_readers) == 0)
            return;
        atomic_fetch_sub(&space->count_writers, 1);
        while (atomic_load(&space->count_readers) != 0)
            sched_yield();
    }
}

void txn_counts_end(struct txn *t)
{
    struct space *space = t->changes.unshown.space;

    add_to_totals(t);
    atomic_fetch_sub(&space->count_writers, 1);
}

/* An element of txn_changes.uncommitted. */
struct uncommitted {
    struct space *space;
    uint64_t keys;
};

static struct uncommitted *uncommitted_in(struct txn *t, struct space *space)
{
    for (size_t at = 0;; at += sizeof(struct uncommitted)) {
        struct uncommitted *u;

        if (at == t->changes.uncommitted.size)
            buf_append(&t->changes.uncommitted, &(struct uncommitted){.space = space}, sizeof *u);
        u = (void *)(t->changes.uncommitted.data + at);
        if (u->space == space)
            return u;
    }
}

void txn_show_counts(struct txn *t)
{
    if (t->changes.unshown.keys == 0) {
        add_to_totals(t);
        return;
    }
    uncommitted_in(t, t->changes.unshown.space)->keys += (uint64_t)t->changes.unshown.keys;
    txn_counts_begin(t);
    atomic_fetch_add(&t->changes.unshown.space->uncommitted_keys, (uint64_t)t->changes.unshown.keys);
    txn_counts_end(t);
}

void txn_counts_settle(struct txn *t)
{
    const struct uncommitted *all = (const void *)t->changes.uncommitted.data;

    add_to_totals(t);
    for (size_t i = 0; i < t->changes.uncommitted.size / sizeof *all; i++)
        atomic_fetch_sub(&all[i].space->uncommitted_keys, all[i].keys);
    if (all != NULL)
        buf_free(&t->changes.uncommitted);
}

uint64_t txn_keys_shown(const struct txn *t)
{
    return set_keys_shown(t->set, t->db) + (t->changes.unshown.space == t->space ? (uint64_t)t->changes.unshown.keys : 0);
}
