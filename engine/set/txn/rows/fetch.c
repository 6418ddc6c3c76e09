/*
 * fetch.c - loads the rows of a collection in their order, a part with each command, so that no command waits for all of them.
 *
 * (1) Every element whose hash or index is below elements.fetched_below is in the table. Evicting an element resets that bound.
 * (2) The table overrides the store, so changed elements need not be written first.
 * (3) It uses only free memory, and only if the whole collection fits there.
 */
#include "engine/set/txn/rows/fetch.h"

#include "engine/key/row.h"
#include "engine/set/txn/bounds.h"
#include "engine/set/txn/rows/rows_priv.h"

enum {
    START_ROWS = 4096,       /* a collection is left on disk until its reads have cost so many rows, or as many as it has */
    STEP_FACTOR = 4,         /* rows that are loaded for each row of the command's own work */
    STEP_ROWS_MAX = 1 << 18, /* on a thread that may wait */
    WORKER_ROWS_MAX = 1024,
    OVERHEAD_BYTES = sizeof(struct element) + 2 * sizeof(uint64_t), /* of an element and its share of the table */
};

static bool has_room(struct txn *t, const struct obj *o, uint64_t element_bytes)
{
    const struct cache *cache = cache_of(t->set);
    uint64_t present = obj_elements(o)->count, missing = obj_count(o) > present ? obj_count(o) - present : 1;
    int64_t free_bytes = (int64_t)atomic_load(&cache->budget_bytes) - atomic_load(&cache->bytes) - (int64_t)txn_work_bytes(t);

    return free_bytes > 0 && missing <= (uint64_t)free_bytes / element_bytes;
}

static enum err open_rest(struct txn *t, struct obj *o, struct cursor **out)
{
    const struct obj_big big = obj_big_get(o);
    uint64_t from = obj_elements(o)->fetched_below;

    rows_land(t);
    row_id_start(&t->row, o->slot, ROW_ELEMENT, big.id);
    TRY(cursor_open_prefix(t->set->store, family_of(t, o), txn_may_wait(t) ? STORE_DISK_ONCE : STORE_CACHED, buf_slice(&t->row), out));
    permit_watch_cursor(t, *out);
    if (o->type == OBJ_LIST)
        row_index(&t->row, o->slot, big.id, from > big.first ? from : big.first);
    else
        row_element(&t->row, o->slot, big.id, (uint32_t)from, (struct slice){0});
    cursor_seek(*out, buf_slice(&t->row));
    return OK;
}

/* ERR_NOT_FOUND: it has loaded the last row. ERR_NO_MEMORY: the collection does not fit if its other rows are like these. */
static enum err load_rows(struct txn *t, struct obj *o, struct cursor *c, uint64_t rows_max)
{
    struct elements *elements = obj_elements(o);

    for (uint64_t rows = 0, bytes = 0; cursor_valid(c); cursor_next(c)) {
        uint8_t name[sizeof(uint64_t)];
        struct row row;

        TRY(o->type == OBJ_LIST ? row_parse_index(cursor_key(c), &row) : row_parse(cursor_key(c), &row));
        elements->fetched_below = o->type == OBJ_LIST ? row.index : row.hash;
        if (rows++ == rows_max)
            return OK;
        if (o->type == OBJ_LIST) {
            row.hash = elements_index(row.index, name);
            row.name = slice_of(name, sizeof name);
        }
        bytes += OVERHEAD_BYTES + row.name.size + cursor_value(c).size;
        if (!has_room(t, o, bytes / rows))
            return ERR_NO_MEMORY;
        if (elements_find(elements, row.hash, row.name) == NULL)
            (void)elements_remember(elements, row.hash, row.name, cursor_value(c));
        obj_charge(&t->account, o);
    }
    return cursor_error(c);
}

void fetch_step(struct txn *t, struct obj *o, uint64_t rows)
{
    uint64_t rows_max = t->options.may_wait ? STEP_ROWS_MAX : WORKER_ROWS_MAX;
    struct elements *elements = elements_of(o);
    struct cursor *c = NULL;
    enum err e;

    if (elements->complete)
        return;
    obj_charge(&t->account, o);
    elements->read_cost += rows;
    if ((elements->read_cost < START_ROWS && elements->read_cost < obj_count(o)) || !has_room(t, o, OVERHEAD_BYTES))
        return;
    if ((e = open_rest(t, o, &c)) == OK)
        e = load_rows(t, o, c, rows < rows_max / STEP_FACTOR ? rows * STEP_FACTOR : rows_max);
    cursor_close(c);
    /* A damaged store may lack rows. The walks of a list notice that themselves. */
    elements->complete = e == ERR_NOT_FOUND && (o->type == OBJ_LIST || elements->count >= obj_count(o));
    if (e != OK) {
        elements->read_cost = 0;
        err_clear();
    }
}
