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
 *
 * Clients often scan from cursor 0, delete what they get, and begin again. Such a page must not pay for the keys deleted so far: it enters
 * the store at the slot's cold_hash_min, and tells tombstones in memory by their cells.
 */
#include "engine/set/slot/scan.h"

#include "base/alloc.h"
#include "base/glob.h"
#include "base/hash.h"
#include "engine/key/record.h"
#include "engine/key/row.h"
#include "engine/set/slot/shared.h"

#include <stdlib.h>

enum {
    CURSOR_HASH_BITS = 17,
    CURSOR_REST = (1 << (32 - CURSOR_HASH_BITS)) - 1,
    PAGES_MAX = 512,
    FRONT_HASHES = UINT32_MAX / PAGES_MAX * 4, /* a short first page ends before this hash, unless the first keys were deleted */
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
    ALLOC_GROW(p->keys, p->count, p->capacity, 64);
    p->keys[p->count++] = (struct page_key){o, o->hash, owned};
}

/* Removes the keys beyond the page's end. */
static void page_trim(struct page *p)
{
    size_t kept = 0;

    for (size_t i = 0; i < p->count; i++) {
        if (p->keys[i].hash <= p->last_hash)
            p->keys[kept++] = p->keys[i];
        else if (p->keys[i].owned)
            obj_free(p->keys[i].o);
    }
    p->count = kept;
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
    struct slot *slot = &space->slots[number];
    bool is_first = from <= slot->cold_hash_min; /* no cold key lies before the cursor */
    struct buf first = {0};
    struct cursor *c = NULL;
    size_t added = 0, bytes = 0;
    enum err e;

    TRY(slot_rows_open(s, space, number, ROW_KEY, STORE_DISK, &c));
    row_key(&first, number, is_first ? slot->cold_hash_min : from, (struct slice){0});
    for (cursor_seek(c, buf_slice(&first)); cursor_valid(c); cursor_next(c)) {
        struct row row;
        struct record r;
        struct obj *o;

        if ((e = row_parse(cursor_key(c), &row)) != OK || (e = record_decode(cursor_value(c), &r)) != OK)
            goto done;
        if (is_first)
            slot->cold_hash_min = row.hash;
        if (row.hash > p->last_hash)
            goto done;
        if (table_find(&slot->table, row.hash, row.name) != NULL)
            continue;
        is_first = false;
        o = obj_new(row.hash, row.name, 0);
        o->type = r.type;
        o->form = r.form;
        o->marks = r.marks;
        obj_count_set(o, r.count);
        o->expire_ms = r.expire_ms;
        page_add(p, o, true);
        bytes += obj_memory(o);
        if (++added == count || bytes >= PAGE_BYTES_MAX)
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
 * The first cell from i on whose object may be live and have a hash in [from, last], or the capacity. A cell begins with the upper half of
 * that hash. The test is one comparison, because the processor cannot predict whether a cell is empty or a tombstone.
 */
static uint32_t next_wanted(const struct table *t, uint32_t i, uint32_t from, uint32_t last)
{
    uint64_t low = (uint64_t)(from >> 16) << 48 | 1, span = ((uint64_t)last << 32 | UINT64_MAX >> 16) - low;

    while (i < t->capacity && (t->cells[i] & ((t->cells[i] & TABLE_CELL_TOMB) - 1)) - low > span)
        i++;
    return i;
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

/* Adds the keys in memory from `from` on, and ends the page after `count` of them. It may also add some that lie beyond that end. */
static void page_memory(struct slot *slot, uint32_t from, size_t count, struct page *p)
{
    struct table *t = &slot->table;
    uint32_t *heap = count > 0 && count < slot->live ? xmalloc(count * sizeof *heap) : NULL; /* the smallest hashes so far */

    for (uint32_t i = 0; (i = next_wanted(t, i, from, p->last_hash)) < t->capacity; i++) {
        struct obj *o = table_at(t, i);

        if (o->state & STATE_TOMB)
            t->cells[i] |= TABLE_CELL_TOMB;
        if (o->state & STATE_TOMB || o->hash < from || o->hash > p->last_hash)
            continue;
        if (heap != NULL && p->count < count) {
            heap_add(heap, p->count, o->hash);
        } else if (heap != NULL) {
            if (o->hash < heap[0])
                heap_replace(heap, count, o->hash);
            p->last_hash = heap[0] | CURSOR_REST;
        }
        page_add(p, o, false);
    }
    free(heap);
}

static enum err page_read(struct set *s, struct space *space, slot_t number, uint32_t from, size_t wanted, struct page *p)
{
    struct slot *slot = &space->slots[number];
    size_t least = slot->live > 0 ? slot->table.used / PAGES_MAX : 0, count = wanted < least ? least : wanted;

    p->last_hash = UINT32_MAX;
    if (slot->live > 0)
        page_memory(slot, from, count, p);
    if (slot->live != slot->keys)
        TRY(page_store(s, space, number, from, count, p));
    page_trim(p);
    if (p->count > 1 && !p->keys[0].owned) /* the store's keys alone are sorted already */
        qsort(p->keys, p->count, sizeof *p->keys, by_hash);
    /*
     * A slot's first page keeps the requested size, since it may complete a page that began in an earlier slot. That ends when the slot is
     * being emptied from the front, where every page is the first.
     */
    if (from == 0 && wanted > 0 && wanted < p->count && p->keys[wanted - 1].hash < FRONT_HASHES) {
        p->last_hash = p->keys[wanted - 1].hash | CURSOR_REST;
        page_trim(p);
    }
    return OK;
}

static bool has_expired(const struct obj *o, msec_t now_ms)
{
    return o->expire_ms != 0 && o->expire_ms <= now_ms;
}

uint64_t set_scan_cursor_of(struct slice key)
{
    return (uint64_t)hash_slot(key) << CURSOR_HASH_BITS | hash_name(key) >> (32 - CURSOR_HASH_BITS);
}

struct scan {
    struct set *set;
    const struct scan_request *request;
    size_t given;
    unsigned slot;
    uint32_t from; /* the hash at which it goes on in that slot */
};

/* Gives one page of the slot, which is locked. scan->from becomes 0 at the slot's end. */
static enum err give_page(struct scan *scan, struct space *space)
{
    const struct scan_request *r = scan->request;
    struct page p = {0};
    enum err e = page_read(scan->set, space, (slot_t)scan->slot, scan->from, r->count - scan->given, &p);

    for (size_t i = 0; e == OK && i < p.count; i++) {
        if (has_expired(p.keys[i].o, r->now_ms))
            continue;
        r->each(r->context, p.keys[i].o);
        scan->given++;
    }
    scan->from = p.last_hash + 1;
    page_fini(&p);
    return e;
}

/*
 * Gives a page of the locked slot if there is room for it, and moves on if the slot has no further keys.
 *
 * A transaction may empty a slot and fill it again, and no scan may pass over the slot meanwhile. So a bit of `populated` is cleared only
 * here or by a flush, and is read only with a slot locked. A transaction that scans or flushes holds all slots.
 */
static enum err scan_step(struct scan *scan)
{
    struct space *space = set_space(scan->set, scan->request->db); /* under the lock: who waited for a SWAPDB walks the other one */

    if (space != NULL && space->slots[scan->slot].keys == 0) {
        slot_bits_clear(&space->populated, (slot_t)scan->slot);
    } else if (space != NULL && !atomic_load(&scan->set->modes.hidden[scan->slot])) {
        if (scan->given >= scan->request->count)
            return OK;
        TRY(give_page(scan, space));
        if (scan->from != 0)
            return OK;
    }
    scan->from = 0;
    scan->slot = space != NULL ? slot_bits_next(&space->populated, scan->slot + 1) : SLOTS;
    return OK;
}

enum err scan_matching(struct set *s, const struct scan_request *r, uint64_t cursor, uint64_t *next)
{
    unsigned only = r->pattern.data != NULL ? glob_slot(r->pattern) : SLOTS, end = only < SLOTS ? only + 1 : SLOTS;
    struct scan scan = {.set = s, .request = r, .slot = end};

    if (only < SLOTS && cursor >> CURSOR_HASH_BITS < only)
        cursor = (uint64_t)only << CURSOR_HASH_BITS;
    if (cursor >> CURSOR_HASH_BITS < end && set_space(s, r->db) != NULL)
        scan.slot = (unsigned)(cursor >> CURSOR_HASH_BITS);
    scan.from = (uint32_t)(cursor << (32 - CURSOR_HASH_BITS));
    for (unsigned visited = SLOTS; scan.slot < end && scan.slot != visited;) {
        enum err e;

        visited = scan.slot;
        slot_visit(s, (slot_t)visited);
        e = scan_step(&scan);
        slot_leave(s, (slot_t)visited);
        TRY(e);
    }
    *next = scan.slot < end ? (uint64_t)scan.slot << CURSOR_HASH_BITS | scan.from >> (32 - CURSOR_HASH_BITS) : 0;
    return OK;
}

enum err set_scan(struct set *s, unsigned db, unsigned only, uint64_t cursor, size_t count, msec_t now_ms, set_each *each,
                  void *context, uint64_t *next)
{
    const struct scan_request request = {.db = db, .count = count, .now_ms = now_ms, .context = context, .each = each};
    struct scan scan = {.set = s, .request = &request, .slot = only, .from = (uint32_t)cursor};
    struct space *space;
    enum err e = OK;

    *next = 0;
    if (only >= SLOTS)
        return scan_matching(s, &request, cursor, next);
    if (set_space(s, db) == NULL)
        return OK;
    slot_visit(s, (slot_t)only);
    if ((space = set_space(s, db)) != NULL && space->slots[only].keys > 0 && (e = give_page(&scan, space)) == OK)
        *next = scan.from;
    slot_leave(s, (slot_t)only);
    return e;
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
