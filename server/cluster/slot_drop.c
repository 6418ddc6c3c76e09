/*
 * slot_drop.c - a queue of slots and the thread that empties them, in runs of neighbours (engine/set/copy/range.h), and gives their
 * space back.
 *
 * (1) `dropped` is said only when nothing is left of the slot and that is durable. A slot whose drop failed or was stopped is not
 *     told: the core asks again at the next start.
 * (2) Slots with very many keys lose most of them in small transactions first.
 * (3) The log announces a drop before its first deletion. A replica may get both before the bus tells it of the slot's new owner.
 */
#include "server/cluster/slot_drop.h"

#include "base/alloc.h"
#include "base/background.h"
#include "base/buf.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "engine/set/copy/range.h"
#include "engine/set/set.h"
#include "engine/set/slot/journal.h"
#include "engine/set/txn/commit.h"
#include "engine/set/txn/overwrite.h"
#include "engine/set/txn/txn.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

enum { KEYS_PER_ROUND = 64, ANNOUNCE_RETRY_MS = 10 };

struct slot_drop {
    /* Set once */
    struct slot_drop_options options;
    struct background thread;

    pthread_mutex_t lock;
    bool wanted[SLOTS];       /* Under lock */
    unsigned wanted_count;    /* Under lock */
    struct slot_drop_figures figures; /* Under lock */

    /* Thread only */
    struct txn *txn;
    bool compact[SLOTS];      /* keys were dropped there; their space is not given back yet */
    unsigned slots;           /* since then */
    uint64_t keys;
};

struct keys {
    struct buf bytes; /* size u32, key, ... */
    size_t count;
};

static void take(void *context, const struct obj *o)
{
    struct keys *keys = context;

    buf_append(&keys->bytes, &o->key_size, sizeof o->key_size);
    buf_append_slice(&keys->bytes, obj_key(o));
    keys->count++;
}

/* Deletes a page of the slot's keys and moves the cursor on; *left tells whether the slot may have more. */
static enum err round_of(struct slot_drop *d, slot_t slot, uint64_t *cursor, bool *left, lsn_t *end)
{
    struct txn *t = d->txn;
    struct txn_options options = {.may_wait = true, .now_ms = clock_ms(CLOCK_REALTIME)};
    struct keys keys = {0};
    uint64_t from = *cursor;
    enum err e;

    /* now 0: keys whose time has passed are taken too */
    if ((e = set_scan(d->options.set, 0, slot, from, KEYS_PER_ROUND, 0, take, &keys, cursor)) != OK)
        goto done;
    *left = keys.count > 0 || from != 0 || *cursor != 0;
    if (keys.count == 0)
        goto done;
    check(txn_begin(t, &slot, 1, &options) == OK);
    if (d->options.forbidden(d->options.context)) {
        txn_end(t);
        e = err_set(ERR_INVALID, "this node has become a replica");
        goto done;
    }
    txn_set_cause(t, CAUSE_EXPORT);
    for (size_t at = 0; at < keys.bytes.size && e == OK;) {
        struct obj *o = NULL;
        uint32_t size;

        memcpy(&size, keys.bytes.data + at, sizeof size);
        e = txn_overwrite(t, slice_of(keys.bytes.data + at + sizeof size, size), 0, &o);
        if (e == OK)
            txn_delete(t, o);
        else if (e == ERR_NOT_FOUND)
            e = OK;
        at += sizeof size + size;
    }
    txn_command_end(t, (struct slice){0}, NULL, 0);
    if (e == OK)
        e = txn_commit(t, end);
    else
        (void)!txn_commit(t, end);
    txn_end(t);
done:
    buf_free(&keys.bytes);
    return e;
}

/* More keys than one deletion of a range takes names for. */
static enum err thin_out(struct slot_drop *d, slot_t slot)
{
    bool left = true;
    uint64_t cursor = 0;
    lsn_t end = 0;

    while (left && !background_is_stopping(&d->thread) &&
           set_slot_keys(d->options.set, 0, slot) > range_drop_keys_affordable(d->options.set))
        TRY(round_of(d, slot, &cursor, &left, &end));
    return OK;
}

static void count(struct slot_drop *d, uint64_t slots, uint64_t keys, uint64_t freed_bytes)
{
    pthread_mutex_lock(&d->lock);
    d->figures.slots += slots;
    d->figures.keys += keys;
    d->figures.freed_bytes += freed_bytes;
    pthread_mutex_unlock(&d->lock);
}

/* Empties slots from first on, at most through last; returns the first that is left, or SLOTS if it was stopped or failed. */
static unsigned drop(struct slot_drop *d, slot_t first, slot_t last)
{
    const struct journal *journal = d->options.journal;
    unsigned next = first;
    uint64_t keys = 0;
    lsn_t end = 0;
    enum err e = thin_out(d, first);

    if (e == OK && background_is_stopping(&d->thread))
        return SLOTS;
    if (e == OK)
        e = range_drop(d->options.set, 0, first, last, &next, &keys, &end, d->options.forbidden, d->options.context);
    if (e == OK && end != 0)
        e = journal->sync(journal->context, end);
    if (e != OK) {
        log_event(LOG_WARNING, "cluster: cannot delete the keys of the slots from %u on: %s", first, err_text());
        return SLOTS;
    }
    for (unsigned i = first; i < next; i++)
        d->compact[i] |= keys > 0;
    d->keys += keys;
    d->slots += next - first;
    count(d, next - first, keys, 0);
    for (unsigned i = first; i < next; i++)
        d->options.dropped(d->options.context, (slot_t)i);
    return next;
}

/* What a run of slots left is given back to the disk. Not told to the core: nothing depends on it. */
static void give_back(struct slot_drop *d)
{
    uint64_t freed = 0;

    for (unsigned i = 0; i < SLOTS && !background_is_stopping(&d->thread);) {
        unsigned last = i;
        uint64_t some = 0;

        if (!d->compact[i]) {
            i++;
            continue;
        }
        while (last + 1 < SLOTS && d->compact[last + 1])
            last++;
        memset(d->compact + i, 0, last + 1 - i);
        if (range_compact(d->options.set, 0, (slot_t)i, (slot_t)last, &some) != OK)
            log_event(LOG_WARNING, "cluster: cannot reclaim the disk space of slots %u to %u: %s", i, last, err_text());
        freed += some;
        i = last + 1;
    }
    count(d, 0, 0, freed);
    if (d->keys > 0)
        log_event(LOG_NOTICE, "slots_dropped slots=%u keys=%llu freed_bytes=%llu", d->slots, (unsigned long long)d->keys,
                  (unsigned long long)freed);
    d->keys = 0;
    d->slots = 0;
}

/* Under lock: takes a run of wanted slots out of the queue, or none. */
static bool take_run(struct slot_drop *d, slot_t *first, slot_t *last)
{
    unsigned at = 0;

    if (d->wanted_count == 0)
        return false;
    while (!d->wanted[at])
        at++;
    *first = (slot_t)at;
    for (; at < SLOTS && d->wanted[at]; at++) {
        d->wanted[at] = false;
        d->wanted_count--;
    }
    *last = (slot_t)(at - 1);
    return true;
}

/* False if the thread is stopping, or if this node has become a replica. */
static bool announce(struct slot_drop *d, slot_t first, slot_t last)
{
    while (!d->options.announce(d->options.context, first, last)) {
        if (background_is_stopping(&d->thread) || d->options.forbidden(d->options.context))
            return false;
        (void)background_wait(&d->thread, ANNOUNCE_RETRY_MS);
    }
    return true;
}

static void run(void *context)
{
    struct slot_drop *d = context;

    while (!background_is_stopping(&d->thread)) {
        slot_t first = 0, last = 0;
        bool taken;

        pthread_mutex_lock(&d->lock);
        taken = take_run(d, &first, &last);
        pthread_mutex_unlock(&d->lock);
        if (taken)
            for (unsigned next = announce(d, first, last) ? first : SLOTS; next <= last;)
                next = drop(d, (slot_t)next, last);
        else if (d->slots > 0)
            give_back(d);
        else
            (void)background_wait(&d->thread, BACKGROUND_FOREVER);
    }
}

struct slot_drop *slot_drop_new(const struct slot_drop_options *options)
{
    struct slot_drop *d = xcalloc(1, sizeof *d);

    d->options = *options;
    d->txn = txn_new(options->set, 3);
    pthread_mutex_init(&d->lock, NULL);
    check(background_start(&d->thread, "slot-drop", run, d) == OK);
    return d;
}

void slot_drop_stop(struct slot_drop *d)
{
    if (d != NULL)
        background_stop(&d->thread);
}

void slot_drop_free(struct slot_drop *d)
{
    if (d == NULL)
        return;
    slot_drop_stop(d);
    pthread_mutex_destroy(&d->lock);
    txn_free(d->txn);
    free(d);
}

void slot_drop_figures(struct slot_drop *d, struct slot_drop_figures *out)
{
    pthread_mutex_lock(&d->lock);
    *out = d->figures;
    pthread_mutex_unlock(&d->lock);
}

void slot_drop_add(struct slot_drop *d, slot_t slot)
{
    pthread_mutex_lock(&d->lock);
    if (!d->wanted[slot]) {
        d->wanted[slot] = true;
        d->wanted_count++;
        background_wake(&d->thread);
    }
    pthread_mutex_unlock(&d->lock);
}
