/*
 * element_scan.c - pages over both forms.
 */
#include "engine/type/common/element_scan.h"

#include "engine/set/txn/work_budget.h"
#include "engine/type/common/element_walk.h"
#include "engine/type/common/encoding_limits.h"
#include "engine/type/common/hash_field.h"

enum {
    CURSOR_SHIFT = 8,
    CURSOR_MAX = UINT32_MAX >> CURSOR_SHIFT,
    WHOLE_BYTES_MAX = 64 << 10, /* of the members of a skiplist that is returned in one page, whatever COUNT says */
};

/* A larger cursor is a whole hash. A client may have got it from an earlier version, before an upgrade or a failover. */
static uint32_t first_hash(uint32_t cursor)
{
    return cursor <= CURSOR_MAX ? cursor << CURSOR_SHIFT : cursor;
}

static enum err scan_all(struct txn *t, struct obj *o, element_scan_each *each, void *context)
{
    struct element_walk w;
    enum err e;

    TRY(element_walk_begin(t, o, &w));
    while ((e = element_walk_next(&w)) == OK)
        each(context, w.name, w.value);
    element_walk_end(&w);
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err has_few_bytes(struct txn *t, struct obj *o, bool *out)
{
    struct element_walk w;
    size_t bytes = 0;
    enum err e = OK;

    TRY(element_walk_begin_unordered(t, o, &w));
    while (bytes <= WHOLE_BYTES_MAX && (e = element_walk_next(&w)) == OK)
        bytes += w.name.size;
    element_walk_end(&w);
    *out = e == ERR_NOT_FOUND;
    return *out ? OK : e;
}

enum err element_scan(struct txn *t, struct obj *o, uint64_t cursor, uint64_t count, element_scan_each *each,
                      void *context, uint64_t *next)
{
    uint64_t given = 0, go_on = 0;
    uint32_t last = 0;
    bool is_whole = cursor == 0 && count >= obj_count(o) && txn_in_memory(o);
    struct txn_cursor c;
    enum err e;

    *next = 0;
    if (o->form != OBJ_BIG || (o->marks & OBJ_MARK_LARGE) == 0)
        return scan_all(t, o, each, context);
    if (cursor > UINT32_MAX)
        return OK;
    if (cursor == 0 && o->type == OBJ_ZSET && obj_count(o) <= ZSET_LISTPACK_ENTRIES_MAX)
        TRY(has_few_bytes(t, o, &is_whole));
    if (is_whole)
        return scan_all(t, o, each, context);
    TRY(work_charge(t, WORK_ROW, count < obj_count(o) ? count : obj_count(o)));
    TRY(txn_elements(t, o, first_hash((uint32_t)cursor), &c));
    while ((e = txn_cursor_next(&c)) == OK) {
        if (given >= count && c.hash >> CURSOR_SHIFT != last) {
            go_on = c.hash >> CURSOR_SHIFT; /* beyond the hash of a name before it, so not 0 */
            break;
        }
        if (!hash_is_timed(o) || element_shown(t, o, &c.value))
            each(context, c.name, c.value);
        last = c.hash >> CURSOR_SHIFT;
        given++;
    }
    txn_cursor_close(&c);
    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    *next = go_on;
    return OK;
}
