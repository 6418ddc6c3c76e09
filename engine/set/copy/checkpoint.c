/*
 * checkpoint.c - the files of all databases at one position, and a stage made of such files.
 *
 *   most of what is dirty is drained and flushed      commands go on
 *   drain the rest, flush, list the files             commands stand still; nothing is in memory only
 *   link the files                                    commands go on; the store deletes nothing meanwhile
 *
 * (1) At the moment of the list every row of every database is in its files, and no row that is newer.
 * (2) Ids of a copy are the source's: the destination's own limit is durably above them before they are used, and what its reaper
 *     still has to do for the stage's families is forgotten when they are emptied (stage.c).
 */
#include "engine/set/copy/checkpoint.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "engine/set/copy/view.h"
#include "engine/set/slot/counts.h"
#include "engine/set/slot/ids.h"
#include "engine/set/txn/internal.h"

#include <stdlib.h>

void set_checkpoint_free(struct set_checkpoint *c)
{
    for (size_t i = 0; i < c->count; i++)
        store_files_free(&c->dbs[i].list);
    free(c->dbs);
    *c = (struct set_checkpoint){0};
}

size_t set_checkpoint_files(const struct set_checkpoint *c)
{
    size_t sum = 0;

    for (size_t i = 0; i < c->count; i++)
        sum += c->dbs[i].list.count;
    return sum;
}

uint64_t set_checkpoint_bytes(const struct set_checkpoint *c)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < c->count; i++)
        for (size_t k = 0; k < c->dbs[i].list.count; k++)
            sum += c->dbs[i].list.files[k].bytes;
    return sum;
}

/* ---- Taking ---- */

static enum err list_db(struct set *s, unsigned db, struct set_checkpoint *c)
{
    struct set_checkpoint_db *out;

    c->dbs = xrealloc(c->dbs, (c->count + 1) * sizeof *c->dbs);
    out = &c->dbs[c->count];
    *out = (struct set_checkpoint_db){.db = db};
    TRY(store_files_list(s->store, set_family(s, set_space(s, db)), &out->list));
    c->count++;
    if (out->list.ranges)
        return err_set(ERR_INVALID, "database %u has range deletions in its files", db);
    check(out->list.count > 0); /* its floor row, if nothing else */
    return OK;
}

/* With the world stopped. */
static enum err list_all(struct set *s, struct set_checkpoint *c)
{
    for (unsigned db = 0; db < s->visible; db++) {
        struct space *space = set_space(s, db);

        if (space != NULL)
            TRY(drain_space(s, space, space->floor, true));
    }
    TRY(writer_flush(s));
    for (unsigned db = 0; db < s->visible; db++)
        if (set_space(s, db) != NULL && atomic_load(&set_space(s, db)->keys) > 0)
            TRY(list_db(s, db, c));
    c->lsn = set_log_tail(s);
    c->format = store_format_of_values(s->store);
    c->id_limit = ids_limit(s->ids);
    return OK;
}

static enum err link_all(struct set *s, const struct set_checkpoint *c, const char *dir)
{
    size_t first = 0;

    for (size_t i = 0; i < c->count; i++) {
        TRY(store_files_link(s->store, &c->dbs[i].list, dir, first));
        first += c->dbs[i].list.count;
    }
    return OK;
}

enum err set_checkpoint_take(struct set *s, const char *dir, struct set_checkpoint *out)
{
    struct set_checkpoint c = {0};
    int64_t began;
    enum err e, released;

    TRY(set_drain_most(s));
    TRY(set_drain(s)); /* and the memtables */
    store_files_keep(s->store);
    set_stop_world(s);
    began = clock_us(CLOCK_MONOTONIC);
    e = list_all(s, &c);
    c.pause_us = clock_us(CLOCK_MONOTONIC) - began;
    set_go_on(s);
    if (e == OK)
        e = link_all(s, &c, dir);
    released = store_files_release(s->store);
    if (e == OK)
        e = released;
    if (e != OK) {
        set_checkpoint_free(&c);
        return e;
    }
    *out = c;
    return OK;
}

/* ---- Placing ---- */

/* The stage's own generation is born at 0, so this one is newer. Nobody uses the old one while the world stands still. */
static enum err place_db(struct set *s, const struct set_checkpoint_db *from, const char *dir, size_t first)
{
    unsigned db = SET_DATABASES_MAX + from->db;
    const struct store_files_import how = {
        .uid = set_uid(s, db), .born = 1, .list = &from->list, .dir = dir, .first = first};
    struct family *old = NULL;
    enum err e = OK;

    TRY(store_files_import(s->store, &how, &old));
    if (old != NULL) {
        set_stop_world(s);
        e = store_family_drop(s->store, old);
        set_go_on(s);
    }
    TRY(e);
    (void)set_space_make(s, db);
    return OK;
}

static enum err place_all(struct set *s, const struct set_checkpoint *c, const char *dir)
{
    size_t first = 0;

    for (size_t i = 0; i < c->count; i++)
        if (c->dbs[i].db >= s->visible)
            return err_set(ERR_INVALID, "the full sync contains database %u, but the directive \"databases\" is %u",
                           c->dbs[i].db, s->visible);
    TRY(ids_pass(s->ids, c->id_limit));
    TRY(store_format_raise(s->store, c->format));
    for (size_t i = 0; i < c->count; i++) {
        TRY(place_db(s, &c->dbs[i], dir, first));
        first += c->dbs[i].list.count;
    }
    return OK;
}

enum err set_checkpoint_place(struct set *s, const struct set_checkpoint *c, const char *dir)
{
    TRY(place_all(s, c, dir));
    for (size_t i = 0; i < c->count; i++)
        TRY(counts_load(s, SET_DATABASES_MAX + c->dbs[i].db));
    return OK;
}

/* Reading the count rows instead would take up to a second, because each has a version in many files. */
static void counts_copy(struct set *s, const struct space *from, struct space *to)
{
    for (unsigned i = 0; i < SLOTS; i++) {
        const struct slot *slot = &from->slots[i];

        lock_table_lock(&s->locks, i);
        if (slot->keys > 0)
            set_count(s, to, (slot_t)i, (int64_t)slot->keys, (int64_t)slot->expires);
        if (slot->expires > 0 || atomic_load(&slot->next_expire_ms) != 0 || atomic_load(&slot->cold_expire_ms) != 0)
            slot_expires(to, &to->slots[i].cold_expire_ms, 1); /* unknown: the keeper looks */
        lock_table_unlock(&s->locks, i);
    }
}

enum err set_checkpoint_place_own(struct set *s, const struct set_checkpoint *c, const char *dir)
{
    TRY(place_all(s, c, dir));
    for (size_t i = 0; i < c->count; i++)
        counts_copy(s, set_space(s, c->dbs[i].db), set_space(s, SET_DATABASES_MAX + c->dbs[i].db));
    return set_log_tail(s) == c->lsn ? OK : err_set(ERR_INVALID, "the data has changed since its checkpoint");
}
