/*
 * repair.c - from the gaps that damaged blocks leave among the rows (engine/store/salvage.h) to keys.
 *
 * A key is affected if its record cannot be read, or if it is BIG and a walk over its rows fails inside a gap. The candidates are the names
 * made out in the damaged blocks, and the records that other files have in the slots of the gap. The latter include every key whose older
 * version would come back when the block is dropped. Incomplete keys (incomplete.h) are affected too, and can be in any slot.
 *
 * (1) Every such key is deleted, durably, before any other thread passes over a damaged block.
 * (2) An object in memory is as good as its record was. It is written again instead.
 * (3) The counts are corrected at the moment at which all threads begin to pass over the blocks.
 */
#include "engine/set/maintain/repair.h"

#include "base/clock.h"
#include "engine/key/record.h"
#include "engine/set/cache/hints.h"
#include "engine/set/cache/key_index.h"
#include "engine/set/maintain/repair_revived.h"
#include "engine/set/txn/internal.h"
#include "engine/set/slot/counts.h"
#include "engine/store/damage.h"
#include "engine/store/salvage.h"

enum { HINT_BATCH_BYTES_MAX = 1 << 20 };

struct repair {
    struct set *set;
    struct txn *txn;
    bool deletes;
    repair_each *each;
    void *context;
    struct repair_figures figures;
    /* The gap that is being looked at; NULL during the search for incomplete keys */
    const struct salvage_gap *gap;
    unsigned db, first_slot, slots_end;
    struct buf lower; /* scratch for the key of a row */
};

struct obj *txn_stand_in(struct txn *t, struct slice key)
{
    struct obj *o = table_find(&txn_space(t)->slots[hash_slot(key)].table, hash_name(key), key);

    if (o != NULL) /* an incomplete key has a readable record */
        return o;
    o = obj_new(hash_name(key), key, 0);
    o->type = OBJ_STRING;
    o->form = OBJ_PLAIN;
    o->slot = hash_slot(key);
    /* The key may not have existed. Then the slot's count is too low from now on. */
    key_index_drop(txn_account_of(t)->set, &txn_space(t)->slots[o->slot]);
    load_admit(t, o);
    return o;
}

/* ---- Gaps ---- */

static unsigned slot_of(const struct buf *row)
{
    return row->size >= 2 ? (unsigned)row->data[0] << 8 | row->data[1] : 0;
}

/* False: the gap is in none of the visible databases. */
static bool enter_gap(struct repair *r, const struct salvage_gap *gap)
{
    r->gap = gap;
    r->first_slot = slot_of(&gap->first);
    r->slots_end = slot_of(&gap->last) < SLOTS ? slot_of(&gap->last) + 1 : SLOTS;
    for (r->db = 0; r->db < r->set->visible; r->db++) {
        struct space *space = set_space(r->set, r->db);

        if (space != NULL && atomic_load(&space->uid) == gap->uid)
            return true;
    }
    return false;
}

static bool in_gap(const struct repair *r, struct slice row)
{
    return slice_compare(row, buf_slice(&r->gap->first)) >= 0 && slice_compare(row, buf_slice(&r->gap->last)) <= 0;
}

/* ---- One key ---- */

/* Walks those rows of a BIG key that lie in the gap. */
static enum err read_rows(struct repair *r, struct obj *o, enum row_kind kind)
{
    struct cursor *c;
    enum err e;

    row_id_start(&r->lower, o->slot, kind, obj_big_get(o).id);
    if (!salvage_gap_has_prefix(r->gap, buf_slice(&r->lower)))
        return OK;
    TRY(cursor_open_prefix(r->set->store, family_of(r->txn, o), STORE_DISK_ONCE, buf_slice(&r->lower), &c));
    if (slice_compare(buf_slice(&r->gap->first), buf_slice(&r->lower)) > 0)
        cursor_seek(c, buf_slice(&r->gap->first));
    else
        cursor_first(c);
    while (cursor_valid(c) && in_gap(r, cursor_key(c)))
        cursor_next(c);
    e = cursor_valid(c) ? OK : cursor_end(c);
    cursor_close(c);
    return e;
}

/* ERR_CORRUPT: the key is affected; *o stays NULL if its record is. */
static enum err read_key(struct repair *r, struct slice key, struct obj **o)
{
    TRY(txn_peek(r->txn, key, o));
    if ((*o)->form != OBJ_BIG || r->gap == NULL)
        return OK;
    TRY(read_rows(r, *o, ROW_ELEMENT));
    return obj_rows((*o)->type) == OBJ_ROWS_SCORED ? read_rows(r, *o, ROW_SCORE) : OK;
}

static enum err look_at(struct repair *r, struct slice key)
{
    const struct txn_options options = {
        .now_ms = clock_ms(CLOCK_REALTIME), .db = r->db, .may_wait = true, .keep_expired = true, .timeless = true};
    slot_t slot = hash_slot(key);
    struct obj *o = NULL;
    lsn_t end;
    bool skipped = salvage_skip_damage(false);
    enum err e = txn_begin(r->txn, &slot, 1, &options);

    check(e == OK); /* it may wait */
    e = read_key(r, key, &o);
    if (e == ERR_CORRUPT && r->deletes && atomic_load(&r->set->modes.following)) {
        e = err_set(ERR_INVALID, "this node has become a replica");
    } else if (e == ERR_CORRUPT) {
        r->each(r->context, r->db, key);
        r->figures.keys++;
        if (r->deletes)
            txn_delete(r->txn, o != NULL ? o : txn_stand_in(r->txn, key));
        txn_command_end(r->txn, (struct slice){0}, NULL, 0);
        e = txn_commit(r->txn, &end);
    }
    txn_end(r->txn);
    (void)salvage_skip_damage(skipped);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* ---- Candidates ---- */

/* A row key has the slot and the hash of the name in it, so garbage does not pass for a name. */
static enum err look_at_salvaged(struct repair *r)
{
    const struct buf *keys = &r->gap->keys;
    uint32_t size;

    for (size_t at = 0; at < keys->size; at += sizeof size + size) {
        struct row row;

        memcpy(&size, keys->data + at, sizeof size);
        if (row_parse(slice_of(keys->data + at + sizeof size, size), &row) == OK && row.kind == ROW_KEY &&
            row.hash == hash_name(row.name) && row.slot == hash_slot(row.name))
            TRY(look_at(r, row.name));
    }
    return OK;
}

static bool is_candidate(const struct repair *r, struct slice row, const struct record *record)
{
    return record->marks & OBJ_MARK_INCOMPLETE || (r->gap != NULL && (record->form == OBJ_BIG || in_gap(r, row)));
}

static enum err look_at_stored(struct repair *r, slot_t slot)
{
    struct set *s = r->set;
    struct cursor *c = NULL;
    bool has_gap = r->gap != NULL && slot >= slot_of(&r->gap->first) && slot <= slot_of(&r->gap->last), skipped;
    enum err e;

    if (!has_gap && set_slot_keys(s, r->db, slot) == 0) /* in a gap the count may be too low (txn_stand_in) */
        return OK;
    skipped = salvage_skip_damage(true);
    lock_table_lock(&s->locks, slot); /* the family stays meanwhile, and the cursor keeps what it saw */
    e = slot_rows_open(s, set_space(s, r->db), slot, ROW_KEY, STORE_DISK_ONCE, &c);
    lock_table_unlock(&s->locks, slot);
    if (e == OK)
        cursor_first(c);
    for (; e == OK && cursor_valid(c); cursor_next(c)) {
        struct record record;
        struct row row;

        if ((e = row_parse(cursor_key(c), &row)) == OK && (e = record_decode(cursor_value(c), &record)) == OK &&
            is_candidate(r, cursor_key(c), &record))
            e = look_at(r, row.name);
    }
    if (e == OK)
        e = cursor_end(c);
    cursor_close(c);
    (void)salvage_skip_damage(skipped);
    return e;
}

static void keep_objects(struct repair *r, slot_t number)
{
    struct space *space;
    struct slot *slot;

    lock_table_lock(&r->set->locks, number);
    space = set_space(r->set, r->db);
    slot = &space->slots[number];
    key_index_drop(r->set, slot); /* every look-up must reach the store, to find out whether it fails */
    for (uint32_t at = 0; at < slot->table.capacity; at++) {
        struct obj *o = table_at(&slot->table, at);

        if (o == NULL)
            continue;
        row_key(&r->lower, number, o->hash, obj_key(o));
        if (in_gap(r, buf_slice(&r->lower))) {
            obj_dirty(r->set, slot, o);
            slot_changed(space, number);
        }
    }
    lock_table_unlock(&r->set->locks, number);
}

static enum err look_at_all(struct repair *r, const struct salvage *v)
{
    for (const struct salvage_gap *gap = v->gaps; gap != NULL; gap = gap->next)
        for (unsigned slot = enter_gap(r, gap) ? r->first_slot : SLOTS; slot < r->slots_end; slot++)
            keep_objects(r, (slot_t)slot);
    TRY(set_drain(r->set)); /* the store has the record of every key now */
    for (const struct salvage_gap *gap = v->gaps; gap != NULL; gap = gap->next) {
        if (!enter_gap(r, gap))
            continue;
        TRY(look_at_salvaged(r));
        if (rename_crossed_slots(r->set, set_space(r->set, r->db))) { /* a key of any slot may have rows in the gap */
            r->first_slot = 0;
            r->slots_end = SLOTS;
        }
        for (unsigned slot = r->first_slot; slot < r->slots_end; slot++)
            TRY(look_at_stored(r, (slot_t)slot));
    }
    return OK;
}

static enum err look_at_incomplete(struct repair *r)
{
    r->gap = NULL;
    TRY(set_drain(r->set));
    for (r->db = 0; r->db < r->set->visible; r->db++)
        for (unsigned slot = 0; slot < SLOTS && set_space(r->set, r->db) != NULL; slot++)
            TRY(look_at_stored(r, (slot_t)slot));
    return set_drain(r->set); /* the deletions are durable before the store forgets that it had such keys */
}

/* ---- Counts; with the world stopped, and nothing dirty ---- */

static void save_counts(struct space *space, slot_t number)
{
    if (space->slots[number].counts_since == 0)
        space->slots[number].counts_since = 1;
    slot_changed(space, number);
}

/*
 * Writes the expiry hints again too, since the gap may have held some. The hint of a hash with expiring fields may be for a later time
 * than its record names (rule 7 of expiry.c), so it is always written.
 */
static enum err recount_slot(struct repair *r, struct space *space, slot_t number, struct batch *hints)
{
    struct slot *slot = &space->slots[number];
    int64_t keys = 0, expires = 0;
    struct cursor *c;
    enum err e = OK;

    key_index_drop(r->set, slot);
    TRY(slot_rows_open(r->set, space, number, ROW_KEY, STORE_DISK_ONCE, &c));
    for (cursor_first(c); e == OK && cursor_valid(c); cursor_next(c)) {
        struct record record;
        struct row row;
        msec_t due_ms;

        if ((e = row_parse(cursor_key(c), &row)) != OK || (e = record_decode(cursor_value(c), &record)) != OK)
            break;
        keys++;
        expires += record.expire_ms != 0;
        due_ms = obj_record_due_ms(&record);
        row_expiry(&r->lower, number, due_ms, row.name);
        if (due_ms != 0 && (record.type == OBJ_HASH_TIMED || in_gap(r, buf_slice(&r->lower)))) {
            batch_put(hints, set_family(r->set, space), buf_slice(&r->lower), (struct slice){0});
            hints_added(space, number, due_ms);
            slot_expires(space, &slot->cold_expire_ms, due_ms);
        }
        if (batch_bytes(hints) > HINT_BATCH_BYTES_MAX) {
            e = store_write(r->set->store, hints);
            batch_clear(hints);
        }
    }
    if (e == OK)
        e = cursor_end(c);
    cursor_close(c);
    TRY(e);
    r->figures.unnamed += slot->keys > (uint64_t)keys ? slot->keys - (uint64_t)keys : 0;
    set_count(r->set, space, number, keys - (int64_t)slot->keys, expires - (int64_t)slot->expires);
    save_counts(space, number);
    return OK;
}

static enum err recount_gap(struct repair *r)
{
    struct space *space = set_space(r->set, r->db);
    struct batch *hints = batch_new();
    enum err e = drain_space(r->set, space, space->floor, true);

    for (unsigned slot = r->first_slot; slot < r->slots_end && e == OK; slot++)
        if ((e = repair_revived_delete(r->set, space, (slot_t)slot, r->gap)) == OK)
            e = recount_slot(r, space, (slot_t)slot, hints);
    for (unsigned slot = 0; slot < SLOTS && slot_of(&r->gap->last) >= SLOTS; slot++) /* the count rows themselves were in the gap */
        save_counts(space, (slot_t)slot);
    if (e == OK)
        e = store_write(r->set->store, hints);
    batch_free(hints);
    return e;
}

static enum err accept_loss(struct repair *r, const struct salvage *v)
{
    bool skipped = salvage_skip_damage(true);
    enum err e = OK;

    set_stop_world(r->set);
    for (const struct salvage_gap *gap = v->gaps; gap != NULL && e == OK; gap = gap->next)
        if (enter_gap(r, gap))
            e = recount_gap(r);
    for (unsigned i = 0, db; e == OK && set_space_next(r->set, &i, &db) != NULL;)
        e = drain_space(r->set, set_space(r->set, db), set_space(r->set, db)->floor, true);
    if (e == OK)
        e = writer_flush(r->set); /* a compaction may drop the blocks as soon as they are accepted */
    if (e == OK)
        salvage_accept();
    set_go_on(r->set);
    (void)salvage_skip_damage(skipped);
    return e;
}

/* ---- All ---- */

static enum err run(struct repair *r, struct repair_figures *out)
{
    struct store *store = r->set->store;
    struct salvage v;
    enum err e;

    r->txn = txn_new(r->set, 7);
    check(r->txn != NULL);
    salvage_begin(store, &v);
    r->figures.blocks = v.blocks;
    e = v.gaps != NULL ? look_at_all(r, &v) : OK;
    if (e == OK && store_is_incomplete(store))
        e = look_at_incomplete(r);
    if (e == OK && r->deletes && v.gaps != NULL)
        e = accept_loss(r, &v);
    if (e == OK && r->deletes)
        e = salvage_rewrite(store);
    if (e == OK && r->deletes)
        e = store_set_incomplete(store, false);
    salvage_end(&v);
    txn_free(r->txn);
    buf_free(&r->lower);
    *out = r->figures;
    return e;
}

enum err set_unreadable_keys(struct set *s, struct repair_figures *out, repair_each *each, void *context)
{
    return run(&(struct repair){.set = s, .each = each, .context = context}, out);
}

enum err set_repair(struct set *s, struct repair_figures *out, repair_each *each, void *context)
{
    return run(&(struct repair){.set = s, .deletes = true, .each = each, .context = context}, out);
}
