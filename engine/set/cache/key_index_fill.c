/*
 * key_index_fill.c - builds the indexes of cold keys from the store, in the background.
 *
 * Keys that leave memory enter their index at once. This is for the others: those that were on disk at the start, or that came as files
 * from another node. It runs only after overwrites had to read their keys, so a node that is only read never pays for it.
 *
 * (1) The rows of several slots are read through one cursor with no lock held, so they may be out of date when they are added.
 * (2) A key that was changed meanwhile is in the table or in the index, and its row is ignored. If a key has left both, index->filling is
 *     false, and the rows are read again with the slot locked.
 * (3) Overwrites that miss the index keep dozens of threads busy. A single indexing thread would get little CPU time and disk bandwidth.
 *     So a step reads several runs of slots in threads of their own, enough to do about as much work as those overwrites. No slot is in
 *     two runs at once, and all threads of a step have ended before the next step begins.
 * (4) A slot that a long command holds is left to a later round, because the thread that takes the steps also evicts.
 */
#include "engine/set/cache/key_index.h"

#include "base/clamp.h"
#include "base/thread.h"
#include "engine/key/record.h"
#include "engine/store/damage.h"

enum {
    MISSES_MIN = 64,      /* of overwrites, before the store is read */
    RUN_SLOTS_MAX = 1024, /* that share a cursor */
    RUN_KEYS_MAX = 32768,
    RUN_ROWS_MAX = 131072,        /* that a run reads in one step */
    PART_ROWS_MAX = 4096,         /* that are added under one hold of a slot's lock */
    REST_MS = 2000,               /* between two rounds over the store */
    ROWS_PER_MISS = 32,           /* reading this many rows in order costs about as much as one look-up */
    ROW_BYTES = 512,              /* in all these limits, a long row counts as several rows of this size */
    THREAD_INDEX_BYTES = 8 << 20, /* a node gets one thread per this many bytes of its limit for indexes */
};

struct row_copy { /* followed by the key */
    struct fingerprint entry;
    uint32_t hash, key_size;
};

struct run {
    struct set *set;
    struct space *space;
    unsigned db;
    enum err result;
    struct key_index_range *range;
    bool wanted[RUN_SLOTS_MAX]; /* by the distance from the range's first slot */
    uint64_t missing_keys, rows_read;
    struct cursor *cursor;
    struct buf from, to;   /* bounds of the part that is read */
    struct buf rows, next; /* its rows; and the row after them, or nothing at the slot's end */
    bool full;             /* the memory for indexes is used up */
};

/* ---- One part of a slot ---- */

static enum err read_part(struct run *r, struct cursor *c)
{
    uint64_t end = r->rows_read + PART_ROWS_MAX;

    buf_clear(&r->rows);
    buf_clear(&r->next);
    for (cursor_seek(c, buf_slice(&r->from)); cursor_valid(c) && slice_compare(cursor_key(c), buf_slice(&r->to)) < 0; cursor_next(c)) {
        struct record record;
        struct row row;

        if (r->rows_read >= end) {
            buf_append_slice(&r->next, cursor_key(c));
            break;
        }
        r->rows_read += 1 + (cursor_key(c).size + cursor_value(c).size) / ROW_BYTES;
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
    if (!slot_lock_or_give_way(s, number, true)) {
        buf_clear(&r->next);
        return OK;
    }
    e = set_space(s, r->db) == r->space && slot->index != NULL ? OK : ERR_NOT_FOUND;
    if (e == OK && !slot->index->filling)
        e = read_part_locked(r, number);
    if (e == OK)
        add_part(r, slot);
    lock_table_unlock(&s->locks, number);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* ---- A run of slots ---- */

/* Returns how many keys the slot's index lacks, and prepares it for them. */
static uint64_t prepare(struct run *r, slot_t number)
{
    struct set *s = r->set;
    struct slot *slot = &r->space->slots[number];
    uint64_t cold = 0;

    if (!slot_lock_or_give_way(s, number, true))
        return 0;
    if (set_space(s, r->db) == r->space && !key_index_is_complete(s, slot) && key_index_make(s, r->space, number) != NULL) {
        cold = slot->keys > slot->live ? slot->keys - slot->live : 0;
        slot->index->filling = true;
        (void)key_index_reserve(s, slot->index, cold); /* if that is too much, it grows as far as it can */
    }
    lock_table_unlock(&s->locks, number);
    return cold;
}

/* Prepares the slots from the range's first one on, and ends the range at `limit` or when they lack keys_max keys. */
static void plan_run(struct run *r, unsigned limit, uint64_t keys_max)
{
    struct key_index_range *range = r->range;
    unsigned count = 0;

    for (; range->slot + count < limit && count < RUN_SLOTS_MAX && r->missing_keys < keys_max; count++) {
        uint64_t cold = prepare(r, (slot_t)(range->slot + count));

        r->wanted[count] = cold > 0;
        r->missing_keys += cold;
    }
    range->end = range->slot + count;
}

static enum err open_cursor(struct run *r)
{
    enum err e = ERR_NOT_FOUND;
    slot_t locked;

    row_slot(&r->from, r->range->slot);
    row_slot(&r->to, r->range->end);
    locked = slot_lock_any(r->set); /* the family stays meanwhile, and the cursor keeps what it saw */
    if (set_space(r->set, r->db) == r->space)
        e = cursor_open(r->set->store, set_family(r->set, r->space), STORE_SCAN, buf_slice(&r->from), buf_slice(&r->to), &r->cursor);
    lock_table_unlock(&r->set->locks, locked);
    return e;
}

/* Nothing is evicted for maxdata during a step, so a step is short while writers wait for room. */
static bool must_stop(const struct run *r)
{
    return r->full || r->set->stopping ||
           r->rows_read >= (atomic_load(&cache_of(r->set)->maxdata.waiting) > 0 ? PART_ROWS_MAX : RUN_ROWS_MAX);
}

/* Leaves in the range what is still to be read. */
static enum err fill_run(struct run *r)
{
    struct key_index_range *range = r->range;

    if (r->missing_keys > 0)
        TRY(open_cursor(r));
    for (unsigned parts = 0, first = range->slot; range->slot < range->end && !must_stop(r);) {
        buf_clear(&r->next);
        if (r->wanted[range->slot - first]) {
            row_kind_start(&r->from, (slot_t)range->slot, ROW_KEY);
            row_kind_start(&r->to, (slot_t)range->slot, ROW_KEY);
            row_successor(&r->to);
            if (range->resume.size > 0) {
                buf_clear(&r->from);
                buf_append_slice(&r->from, buf_slice(&range->resume));
            }
            TRY(fill_part(r, (slot_t)range->slot));
        }
        buf_clear(&range->resume);
        buf_append_slice(&range->resume, buf_slice(&r->next));
        if (r->next.size == 0)
            range->slot++;
        else if (++parts == RUN_KEYS_MAX / PART_ROWS_MAX)
            break;
    }
    return OK;
}

static void *execute_run(void *run)
{
    struct run *r = run;

    r->result = fill_run(r);
    if (r->full)
        r->range->slot = r->range->end;
    cursor_close(r->cursor);
    buf_free(&r->from);
    buf_free(&r->to);
    buf_free(&r->rows);
    buf_free(&r->next);
    return NULL;
}

/* ---- The runs of one step ---- */

/* Plans one run for each thread, and returns their number, which is 0 at the end of the database. */
static size_t plan_runs(const struct run *common, struct key_index_fill *fill, struct run runs[KEY_INDEX_THREADS_MAX])
{
    size_t count = 0;

    for (size_t i = 0; i < KEY_INDEX_THREADS_MAX && count < fill->threads; i++) {
        struct key_index_range *range = &fill->ranges[i];

        runs[count] = *common;
        runs[count].range = range;
        if (range->slot < range->end) {
            plan_run(&runs[count++], range->end, UINT64_MAX);
        } else if (fill->next_slot < SLOTS && !fill->full) {
            range->slot = fill->next_slot;
            plan_run(&runs[count++], SLOTS, RUN_KEYS_MAX);
            fill->next_slot = range->end;
        }
    }
    return count;
}

/* The calling thread takes the first run, and any for which no thread can be started. */
static void execute_runs(struct run *runs, size_t count)
{
    pthread_t threads[KEY_INDEX_THREADS_MAX];
    size_t started = 0;

    for (size_t i = count; i-- > 0;) {
        if (i > 0 && runs[i].missing_keys > 0 && thread_start(&threads[started], "set-indexer", execute_run, &runs[i]) == OK)
            started++;
        else
            execute_run(&runs[i]);
    }
    while (started > 0)
        pthread_join(threads[--started], NULL);
}

unsigned key_index_threads_after(struct key_index_pace step, uint64_t index_bytes_max)
{
    uint64_t most = clamp_u64(index_bytes_max / THREAD_INDEX_BYTES, 1, KEY_INDEX_THREADS_MAX);
    uint64_t wanted = step.rows_read > 0 ? step.threads * step.misses * ROWS_PER_MISS / step.rows_read + 1 : step.threads;

    return (unsigned)clamp_u64(wanted, 1, most);
}

/* ---- Rounds ---- */

static bool has_room(struct set *s)
{
    return atomic_load(&cache_of(s)->key_index.bytes) < key_index_bytes_max(s) / 8 * 7;
}

void key_index_fill_fini(struct key_index_fill *fill)
{
    for (size_t i = 0; i < KEY_INDEX_THREADS_MAX; i++)
        buf_free(&fill->ranges[i].resume);
}

static void round_end(struct set *s, struct key_index_fill *fill)
{
    key_index_fill_fini(fill);
    *fill = (struct key_index_fill){.rest_until_ms = clock_steady_ms() + REST_MS};
    atomic_store(&cache_of(s)->key_index.misses_seen, atomic_load(&cache_of(s)->key_index.misses));
    atomic_store(&cache_of(s)->key_index.building, false);
}

void key_index_step(struct set *s, struct key_index_fill *fill)
{
    struct run common = {.set = s}, runs[KEY_INDEX_THREADS_MAX];
    uint64_t misses_before = atomic_load(&cache_of(s)->key_index.misses);
    struct key_index_pace pace = {.threads = fill->threads};
    unsigned turn = fill->turn;
    bool failed = false;
    size_t count = 0;

    common.space = set_space_next(s, &turn, &common.db);
    if (common.space != NULL && common.db < SET_DATABASES_MAX && atomic_load(&common.space->keys) > 0)
        count = plan_runs(&common, fill, runs);
    execute_runs(runs, count);
    sweep_wake(s);
    for (size_t i = 0; i < count; i++) {
        pace.rows_read += runs[i].rows_read;
        failed |= runs[i].result != OK;
        fill->full |= runs[i].full;
    }
    pace.misses = atomic_load(&cache_of(s)->key_index.misses) - misses_before;
    fill->threads = key_index_threads_after(pace, (uint64_t)key_index_bytes_max(s));
    if (count > 0 && !failed) /* after an error, commands read the keys themselves and report it */
        return;
    if (common.space == NULL || fill->full) {
        round_end(s, fill);
    } else {
        key_index_fill_fini(fill);
        *fill = (struct key_index_fill){.running = true, .turn = turn, .threads = fill->threads};
    }
}

/* The limit has fallen. */
static void shrink(struct set *s)
{
    struct space *space;

    for (unsigned turn = 0, db; (space = set_space_next(s, &turn, &db)) != NULL;)
        for (unsigned i = 0; (i = slot_bits_next(&space->indexed, i)) < SLOTS; i++) {
            if (atomic_load(&cache_of(s)->key_index.bytes) <= key_index_bytes_max(s))
                return;
            if (!slot_lock_or_give_way(s, (slot_t)i, true))
                continue;
            key_index_drop(s, &space->slots[i]);
            lock_table_unlock(&s->locks, i);
        }
}

bool key_index_maintain(struct set *s, struct key_index_fill *fill, int64_t until_us)
{
    if (atomic_load(&cache_of(s)->key_index.bytes) > key_index_bytes_max(s) / 4 * 5)
        shrink(s);
    if (!fill->running && atomic_load(&cache_of(s)->key_index.misses) - atomic_load(&cache_of(s)->key_index.misses_seen) >= MISSES_MIN &&
        clock_steady_ms() >= fill->rest_until_ms && has_room(s) && !store_is_damaged(s->store)) {
        fill->running = true;
        fill->threads = 1;
        atomic_store(&cache_of(s)->key_index.building, true);
    }
    while (fill->running && !s->stopping && clock_us(CLOCK_MONOTONIC) < until_us)
        key_index_step(s, fill);
    return fill->running;
}
