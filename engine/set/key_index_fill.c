/*
 * key_index_fill.c - builds the indexes of cold keys from the store, in the background.
 *
 * Keys that leave memory enter their index at once. This is for the others: those that were on disk at the start, or that came as files
 * from another node. It runs only after overwrites had to read their keys, so a node that is only read never pays for it.
 *
 * (1) The rows of several slots are read through one cursor with no lock held, so they may be out of date when they are added.
 * (2) A key that was changed meanwhile is in the table or in the index, and its row is ignored. If a key has left both, index->filling is
 *     false, and the rows are read again with the slot locked.
 */
#include "engine/set/key_index.h"

#include "engine/key/record.h"
#include "engine/store/damage.h"

enum {
    MISSES_MIN = 64,      /* of overwrites, before the store is read */
    RUN_SLOTS_MAX = 1024, /* that share a cursor */
    RUN_KEYS_MAX = 32768,
    PART_ROWS_MAX = 4096, /* that are added under one hold of a slot's lock */
    REST_MS = 2000,       /* between two rounds over the store */
};

struct row_copy { /* followed by the key */
    struct fingerprint entry;
    uint32_t hash, key_size;
};

struct run {
    struct set *set;
    struct space *space;
    unsigned db, first, end; /* slots */
    struct cursor *cursor;
    struct buf from, to;   /* bounds of the part that is read */
    struct buf rows, next; /* its rows; and the row after them, or nothing at the slot's end */
    bool full;             /* the memory for indexes is used up */
};

/* ---- One part of a slot ---- */

static enum err read_part(struct run *r, struct cursor *c)
{
    size_t count = 0;

    buf_clear(&r->rows);
    buf_clear(&r->next);
    for (cursor_seek(c, buf_slice(&r->from)); cursor_valid(c) && slice_compare(cursor_key(c), buf_slice(&r->to)) < 0; cursor_next(c)) {
        struct record record;
        struct row row;

        if (count++ == PART_ROWS_MAX) {
            buf_append_slice(&r->next, cursor_key(c));
            break;
        }
        TRY(row_parse(cursor_key(c), &row));
        TRY(record_decode(cursor_value(c), &record));
        buf_append(&r->rows, &(struct row_copy){key_index_entry(r->set, row.name, &record), row.hash, (uint32_t)row.name.size},
                   sizeof(struct row_copy));
        buf_append_slice(&r->rows, row.name);
    }
    return cursor_valid(c) ? OK : cursor_end(c);
}

static enum err read_part_locked(struct run *r, slot_t number)
{
    struct cursor *c = NULL;
    enum err e;

    TRY(slot_rows_open(r->set, r->space, number, ROW_KEY, STORE_DISK_ONCE, &c));
    e = read_part(r, c);
    cursor_close(c);
    return e;
}

static void add_part(struct run *r, struct slot *slot)
{
    struct fingerprints *table = &slot->index->table;
    struct row_copy row;

    for (size_t at = 0; at < r->rows.size && !r->full; at += sizeof row + row.key_size) {
        memcpy(&row, r->rows.data + at, sizeof row);
        if (table_find(&slot->table, row.hash, slice_of(r->rows.data + at + sizeof row, row.key_size)) != NULL ||
            fingerprints_find(table, &row.entry))
            continue;
        row.entry.usage = cold_usage(r->set, slot);
        r->full = !key_index_reserve(r->set, slot->index, (size_t)table->count + 1);
        if (!r->full)
            fingerprints_add(table, &row.entry);
    }
    slot->index->counted |= r->next.size == 0 && !r->full;
    slot->index->filling &= r->next.size > 0;
}

static enum err fill_part(struct run *r, slot_t number)
{
    struct set *s = r->set;
    struct slot *slot = &r->space->slots[number];
    enum err e;

    TRY(read_part(r, r->cursor));
    pthread_mutex_lock(&s->locks[number]);
    e = set_space(s, r->db) == r->space && slot->index != NULL ? OK : ERR_NOT_FOUND;
    if (e == OK && !slot->index->filling)
        e = read_part_locked(r, number);
    if (e == OK)
        add_part(r, slot);
    pthread_mutex_unlock(&s->locks[number]);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* ---- A run of slots ---- */

/* Returns how many keys the slot's index lacks, and prepares it for them. */
static uint64_t prepare(struct run *r, slot_t number)
{
    struct set *s = r->set;
    struct slot *slot = &r->space->slots[number];
    uint64_t cold = 0;

    pthread_mutex_lock(&s->locks[number]);
    if (set_space(s, r->db) == r->space && !key_index_is_complete(s, slot) && key_index_make(s, r->space, number) != NULL) {
        cold = slot->keys > slot->live ? slot->keys - slot->live : 0;
        slot->index->filling = true;
        (void)key_index_reserve(s, slot->index, cold); /* if that is too much, it grows as far as it can */
    }
    pthread_mutex_unlock(&s->locks[number]);
    return cold;
}

static enum err open_cursor(struct run *r)
{
    enum err e = ERR_NOT_FOUND;

    row_slot(&r->from, r->first);
    row_slot(&r->to, r->end);
    pthread_mutex_lock(&r->set->locks[r->first]); /* the family stays meanwhile, and the cursor keeps what it saw */
    if (set_space(r->set, r->db) == r->space)
        e = cursor_open(r->set->store, set_family(r->set, r->space), STORE_SCAN, buf_slice(&r->from), buf_slice(&r->to), &r->cursor);
    pthread_mutex_unlock(&r->set->locks[r->first]);
    return e;
}

/* Leaves fill->slot and fill->resume where the next run begins. */
static enum err fill_run(struct run *r, struct key_index_fill *fill)
{
    bool wanted[RUN_SLOTS_MAX];
    uint64_t keys = 0;

    for (r->first = r->end = fill->slot; r->end < SLOTS && r->end - r->first < RUN_SLOTS_MAX && keys < RUN_KEYS_MAX; r->end++) {
        uint64_t cold = prepare(r, (slot_t)r->end);

        wanted[r->end - r->first] = cold > 0;
        keys += cold;
    }
    if (keys > 0)
        TRY(open_cursor(r));
    for (unsigned parts = 0; fill->slot < r->end && !r->full;) {
        buf_clear(&r->next);
        if (wanted[fill->slot - r->first]) {
            row_kind_start(&r->from, (slot_t)fill->slot, ROW_KEY);
            row_kind_start(&r->to, (slot_t)fill->slot, ROW_KEY);
            row_successor(&r->to);
            if (fill->resume.size > 0) {
                buf_clear(&r->from);
                buf_append_slice(&r->from, buf_slice(&fill->resume));
            }
            TRY(fill_part(r, (slot_t)fill->slot));
        }
        buf_clear(&fill->resume);
        buf_append_slice(&fill->resume, buf_slice(&r->next));
        if (r->next.size == 0)
            fill->slot++;
        else if (++parts == RUN_KEYS_MAX / PART_ROWS_MAX)
            break;
    }
    return OK;
}

/* ---- Rounds ---- */

static bool has_room(struct set *s)
{
    return atomic_load(&s->key_index.bytes) < key_index_bytes_max(s) / 8 * 7;
}

static void round_end(struct set *s, struct key_index_fill *fill)
{
    buf_free(&fill->resume);
    *fill = (struct key_index_fill){.rest_until_ms = clock_steady_ms() + REST_MS};
    atomic_store(&s->key_index.misses_seen, atomic_load(&s->key_index.misses));
    atomic_store(&s->key_index.building, false);
}

static void round_step(struct set *s, struct key_index_fill *fill)
{
    struct run r = {.set = s};
    unsigned turn = fill->turn;
    enum err e = ERR_NOT_FOUND;

    r.space = set_space_next(s, &turn, &r.db);
    if (r.space != NULL && r.db < SET_DATABASES_MAX && atomic_load(&r.space->keys) > 0)
        e = fill_run(&r, fill);
    sweep_wake(s);
    cursor_close(r.cursor);
    buf_free(&r.from);
    buf_free(&r.to);
    buf_free(&r.rows);
    buf_free(&r.next);
    if (e != OK || fill->slot == SLOTS) { /* after an error, commands read the keys themselves and report it */
        fill->turn = turn;
        fill->slot = 0;
        buf_clear(&fill->resume);
    }
    if (r.space == NULL || r.full)
        round_end(s, fill);
}

/* The limit has fallen. */
static void shrink(struct set *s)
{
    struct space *space;

    for (unsigned turn = 0, db; (space = set_space_next(s, &turn, &db)) != NULL;)
        for (unsigned i = 0; (i = slot_bits_next(&space->indexed, i)) < SLOTS; i++) {
            if (atomic_load(&s->key_index.bytes) <= key_index_bytes_max(s))
                return;
            pthread_mutex_lock(&s->locks[i]);
            key_index_drop(s, &space->slots[i]);
            pthread_mutex_unlock(&s->locks[i]);
        }
}

bool key_index_maintain(struct set *s, struct key_index_fill *fill, int64_t until_us)
{
    if (atomic_load(&s->key_index.bytes) > key_index_bytes_max(s) / 4 * 5)
        shrink(s);
    if (!fill->running && atomic_load(&s->key_index.misses) - atomic_load(&s->key_index.misses_seen) >= MISSES_MIN &&
        clock_steady_ms() >= fill->rest_until_ms && has_room(s) && !store_is_damaged(s->store)) {
        fill->running = true;
        atomic_store(&s->key_index.building, true);
    }
    while (fill->running && !s->stopping && clock_us(CLOCK_MONOTONIC) < until_us)
        round_step(s, fill);
    return fill->running;
}
