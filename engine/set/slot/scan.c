/*
 * scan.c - walks over the keys of a slot or of all: memory laid over the store, in the order (slot, hash, key).
 *
 * A cursor is the slot and the upper 17 bits of the hash: stateless, valid after a restart, and a positive int, which is
 * what redis-cli --cluster import has room for. A page of one slot takes the store's rows from that hash on, replaces those
 * that memory knows better, adds those that only memory has, and ends behind all hashes that a cursor does not tell apart.
 * A complete slot needs no store.
 *
 * A table is not in that order, so each page reads all of its cells. A walk therefore takes a large slot in about PAGES_MAX pages, however
 * few keys it asks for; else its time would grow with the square of the keys.
 */
#include "engine/set/slot/shared.h"

#include "base/alloc.h"
#include "base/hash.h"
#include "engine/key/record.h"
#include "engine/key/row.h"
#include "engine/set/object/grow.h"

#include <stdlib.h>

enum {
    CURSOR_HASH_BITS = 17,
    CURSOR_REST = (1 << (32 - CURSOR_HASH_BITS)) - 1,
    PAGES_MAX = 512,
    ORDERED_PAGE_KEYS = 1 << 16, /* these two apply to one call that lists a whole slot */
    ORDERED_PAGES_MAX = 16,
    PAGE_BYTES_MAX = 4 << 20, /* of the copies that a page makes of keys in the store */
};

struct page_key {
    struct obj *o;
    uint32_t hash;
    bool owned; /* a copy of a record; else it is borrowed from memory */
};

struct page {
    struct page_key *keys;
    size_t count, capacity;
    uint32_t last_hash; /* UINT32_MAX: it reaches the slot's end */
};

static void page_add(struct page *p, struct obj *o, bool owned)
{
    GROW(p->keys, p->count, p->capacity, 64);
    p->keys[p->count++] = (struct page_key){o, o->hash, owned};
}

static void page_fini(struct page *p)
{
    for (size_t i = 0; i < p->count; i++)
        if (p->keys[i].owned)
            obj_free(p->keys[i].o);
    free(p->keys);
}

enum err slot_rows_open(struct set *s, struct space *space, slot_t number, enum row_kind kind, enum store_tier tier,
                        struct cursor **out)
{
    struct buf prefix = {0};
    enum err e;

    row_kind_start(&prefix, number, kind);
    e = cursor_open_prefix(s->store, set_family(s, space), tier, buf_slice(&prefix), out);
    buf_free(&prefix);
    return e;
}

/* Rows of the store from `from` through p->last_hash, those only that memory does not know. Ends the page earlier when it has `count`. */
static enum err page_store(struct set *s, struct space *space, slot_t number, uint32_t from, size_t count,
                           struct page *p)
{
    struct buf first = {0};
    struct cursor *c = NULL;
    size_t bytes = 0;
    enum err e;

    TRY(slot_rows_open(s, space, number, ROW_KEY, STORE_DISK, &c));
    row_key(&first, number, from, (struct slice){0});
    for (cursor_seek(c, buf_slice(&first)); cursor_valid(c); cursor_next(c)) {
        struct row row;
        struct record r;
        struct obj *o;

        if ((e = row_parse(cursor_key(c), &row)) != OK || (e = record_decode(cursor_value(c), &r)) != OK)
            goto done;
        if (row.hash > p->last_hash)
            goto done;
        if (table_find(&space->slots[number].table, row.hash, row.name) != NULL)
            continue;
        o = obj_new(row.hash, row.name, 0);
        o->type = r.type;
        o->form = r.form;
        o->marks = r.marks;
        obj_count_set(o, r.count);
        o->expire_ms = r.expire_ms;
        page_add(p, o, true);
        bytes += obj_memory(o);
        if (p->count == count || bytes >= PAGE_BYTES_MAX)
            p->last_hash = row.hash | CURSOR_REST;
    }
    e = cursor_end(c);
done:
    cursor_close(c);
    buf_free(&first);
    return e;
}

static int by_hash(const void *a, const void *b)
{
    const struct page_key *x = a, *y = b;

    return x->hash < y->hash ? -1 : x->hash > y->hash ? 1 : slice_compare(obj_key(x->o), obj_key(y->o));
}

/*
 * A cell carries the upper half of its object's hash: most objects that a page does not want are not looked at. The range comes first
 * and is one comparison, since the processor can predict that and not whether a cell is empty.
 */
static bool cell_wanted(const struct table *t, uint32_t i, uint32_t from, uint32_t last)
{
    return (uint32_t)(t->cells[i] >> 48) - (from >> 16) <= (last >> 16) - (from >> 16) && t->cells[i] != 0;
}

static bool is_live(const struct obj *o, uint32_t from, uint32_t last)
{
    return !(o->state & STATE_TOMB) && o->hash >= from && o->hash <= last;
}

/* The heap's largest hash is replaced. */
static void heap_replace(uint32_t *heap, size_t count, uint32_t hash)
{
    size_t at = 0;

    for (;;) {
        size_t child = 2 * at + 1;

        if (child + 1 < count && heap[child + 1] > heap[child])
            child++;
        if (child >= count || heap[child] <= hash)
            break;
        heap[at] = heap[child];
        at = child;
    }
    heap[at] = hash;
}

static void heap_add(uint32_t *heap, size_t count, uint32_t hash)
{
    size_t at = count;

    for (; at > 0 && heap[(at - 1) / 2] < hash; at = (at - 1) / 2)
        heap[at] = heap[(at - 1) / 2];
    heap[at] = hash;
}

/* The count-th smallest hash in memory from `from` on, and those like it; UINT32_MAX if there are not more: where a page ends. One
 * walk over the cells, without sorting what is not given. */
static uint32_t page_end(const struct table *t, uint32_t from, size_t count)
{
    uint32_t end = UINT32_MAX, *heap;
    size_t size = 0;
    bool more = false;

    if (count == 0 || count >= t->used)
        return UINT32_MAX;
    heap = xmalloc(count * sizeof *heap);
    for (uint32_t i = 0; i < t->capacity; i++) {
        const struct obj *o;

        more |= t->cells[i] >> 48 > end >> 16; /* or a tombstone: then the next page is an empty one */
        if (!cell_wanted(t, i, from, end))
            continue;
        o = table_at(t, i);
        if (!is_live(o, from, UINT32_MAX))
            continue;
        if (size < count) {
            heap_add(heap, size++, o->hash);
        } else {
            more = true;
            if (o->hash < heap[0])
                heap_replace(heap, count, o->hash);
        }
        end = size == count ? heap[0] : end;
    }
    free(heap);
    return more ? end | CURSOR_REST : UINT32_MAX;
}

static enum err page_read(struct set *s, struct space *space, slot_t number, uint32_t from, size_t count, struct page *p)
{
    struct slot *slot = &space->slots[number];
    bool complete = slot->live == slot->keys;

    p->last_hash = page_end(&slot->table, from, count);
    if (!complete)
        TRY(page_store(s, space, number, from, count, p));
    for (uint32_t i = 0; i < slot->table.capacity; i++)
        if (cell_wanted(&slot->table, i, from, p->last_hash) && is_live(table_at(&slot->table, i), from, p->last_hash))
            page_add(p, table_at(&slot->table, i), false);
    if (p->count > 0 && !p->keys[p->count - 1].owned) /* the store's keys alone are sorted already */
        qsort(p->keys, p->count, sizeof *p->keys, by_hash);
    return OK;
}

static bool has_expired(const struct obj *o, msec_t now_ms)
{
    return o->expire_ms != 0 && o->expire_ms <= now_ms;
}

/* A slot's first page keeps the requested size: it may complete a page that began in an earlier slot. */
static size_t page_keys(const struct slot *slot, uint32_t from, size_t count)
{
    size_t least = slot->table.used / PAGES_MAX;

    return from != 0 && count < least ? least : count;
}

uint64_t set_scan_cursor_of(struct slice key)
{
    return (uint64_t)hash_slot(key) << CURSOR_HASH_BITS | hash_name(key) >> (32 - CURSOR_HASH_BITS);
}

enum err set_scan(struct set *s, unsigned db, unsigned only, uint64_t cursor, size_t count, msec_t now_ms, set_each *each,
                  void *context, uint64_t *next)
{
    uint64_t number = only < SLOTS ? only : cursor >> CURSOR_HASH_BITS;
    uint32_t from = (uint32_t)(only < SLOTS ? cursor : cursor << (32 - CURSOR_HASH_BITS));
    size_t given = 0;

    *next = 0;
    if (set_space(s, db) == NULL)
        return OK;
    for (; number < SLOTS && given < count; from = 0, number++) {
        struct page p = {.last_hash = UINT32_MAX};
        struct space *space;
        enum err e = OK;

        slot_visit(s, (slot_t)number);
        space = set_space(s, db); /* under the lock: who waited for a SWAPDB walks the other one */
        if (space != NULL && space->slots[number].keys > 0 && (only < SLOTS || !atomic_load(&s->modes.hidden[number])))
            e = page_read(s, space, (slot_t)number, from, page_keys(&space->slots[number], from, count - given), &p);
        for (size_t i = 0; e == OK && i < p.count; i++) {
            if (has_expired(p.keys[i].o, now_ms))
                continue;
            each(context, p.keys[i].o);
            given++;
        }
        slot_leave(s, (slot_t)number);
        page_fini(&p);
        if (e != OK)
            return e;
        if (only < SLOTS) {
            *next = p.last_hash == UINT32_MAX ? 0 : p.last_hash + 1;
            return OK;
        }
        if (p.last_hash != UINT32_MAX) {
            *next = (number << CURSOR_HASH_BITS) + (p.last_hash >> (32 - CURSOR_HASH_BITS)) + 1;
            return OK;
        }
    }
    while (number < SLOTS) { /* an empty tail needs no further page */
        struct space *space;
        bool empty;

        slot_visit(s, (slot_t)number);
        space = set_space(s, db);
        empty = space == NULL || space->slots[number].keys == 0 || atomic_load(&s->modes.hidden[number]);
        slot_leave(s, (slot_t)number);
        if (!empty)
            break;
        number++;
    }
    if (number < SLOTS)
        *next = number << CURSOR_HASH_BITS;
    return OK;
}

/* ---- Any keys ---- */

struct some {
    struct set *set;
    struct space *space;
    slot_t number;
    size_t left; /* keys that are still wanted */
    set_each *each;
    void *context;
};

static void some_in_memory(struct some *some, uint32_t from)
{
    const struct slot *slot = &some->space->slots[some->number];
    const struct table *table = &slot->table;

    for (uint32_t i = 0, given = 0; i < table->capacity && some->left > 0 && given < slot->live; i++) {
        struct obj *o = table_at(table, (from + i) & (table->capacity - 1));

        if (o != NULL && !(o->state & STATE_TOMB)) {
            some->each(some->context, o);
            some->left--;
            given++;
        }
    }
}

/* The keys whose hashes are at least `from` and below `end`. Both are values of a cursor, so no page reaches beyond the end. */
static enum err some_in_store(struct some *some, uint64_t from, uint64_t end)
{
    enum err e = OK;

    while (e == OK && some->left > 0 && from < end) {
        struct page p = {.last_hash = (uint32_t)(end - 1)};

        e = page_store(some->set, some->space, some->number, (uint32_t)from, some->left, &p);
        for (size_t i = 0; e == OK && i < p.count && some->left > 0; i++, some->left--)
            some->each(some->context, p.keys[i].o);
        from = (uint64_t)p.last_hash + 1;
        page_fini(&p);
    }
    return e;
}

/* All keys, in the order of a scan. */
static enum err some_in_order(struct some *some)
{
    enum err e = OK;

    for (uint64_t from = 0; e == OK && from <= UINT32_MAX && some->left > 0;) {
        struct page p = {0};
        size_t count = ORDERED_PAGE_KEYS + some->left / ORDERED_PAGES_MAX;

        e = page_read(some->set, some->space, some->number, (uint32_t)from, count, &p);
        for (size_t i = 0; e == OK && i < p.count; i++)
            some->each(some->context, p.keys[i].o);
        from = (uint64_t)p.last_hash + 1;
        page_fini(&p);
    }
    return e;
}

/* The keys that are cheapest to find. Callers delete what they get, so the start varies; or each call would pass over the deleted keys. */
static enum err some_nearest(struct some *some)
{
    const struct slot *slot = &some->space->slots[some->number];
    uint32_t from = hash_name(slice_of(&slot->keys, sizeof slot->keys));

    some_in_memory(some, from);
    from &= ~(uint32_t)CURSOR_REST;
    TRY(some_in_store(some, from, (uint64_t)UINT32_MAX + 1));
    return some_in_store(some, 0, from);
}

enum err set_slot_some(struct set *s, unsigned db, slot_t number, size_t count, set_each *each, void *context)
{
    struct some some = {.set = s, .number = number, .each = each, .context = context};
    enum err e = OK;

    slot_visit(s, number);
    if ((some.space = set_space(s, db)) != NULL) {
        const struct slot *slot = &some.space->slots[number];

        some.left = count < slot->keys ? count : slot->keys;
        e = count < slot->keys ? some_nearest(&some) : some_in_order(&some);
    }
    slot_leave(s, number);
    return e;
}
