/*
 * type.c - what follows from the row of a type.
 */
#include "engine/type/common/type.h"

#include "engine/set/txn/work_budget.h"
#include "engine/type/common/element_walk.h"
#include "engine/type/common/packed.h"

enum err value_digest(struct txn *t, struct obj *o, struct buf *scratch, const struct value_digest *d)
{
    struct value_part part = {0};
    struct value_walk w;
    bool gathers = false;
    enum err e;

    buf_clear(scratch);
    TRY(value_walk_object(t, o, &w));
    while ((e = value_next(&w, &part)) == OK) {
        gathers = w.type->pieces && part.name.size < w.count;
        if (gathers)
            buf_append_slice(scratch, part.name);
        else
            w.type->digest(d, &part);
    }
    value_walk_end(&w);
    if (e == ERR_NOT_FOUND && gathers)
        w.type->digest(d, &(struct value_part){.name = buf_slice(scratch)});
    return e == ERR_NOT_FOUND ? OK : e;
}

enum err value_rows_memory(struct txn *t, struct obj *o, uint64_t samples, uint64_t *bytes)
{
    enum obj_rows kind = obj_rows(o->type);
    uint64_t seen = 0, covered = 0, sum = 0, rows = obj_count(o);
    struct txn_cursor cursor;
    enum err e = OK;

    *bytes = 0;
    if (o->form != OBJ_BIG)
        return OK;
    if (kind == OBJ_ROWS_CHUNKS)
        rows = (obj_count(o) + OBJ_CHUNK_BYTES - 1) / OBJ_CHUNK_BYTES;
    TRY(work_charge(t, WORK_ROW, samples == 0 || samples > rows ? rows : samples));
    if (kind == OBJ_ROWS_CHUNKS || kind == OBJ_ROWS_INDEXED)
        TRY(txn_indexes(t, o, 0, false, &cursor));
    else if (kind == OBJ_ROWS_ORDERED)
        TRY(txn_ordered(t, o, SLICE_LITERAL(""), false, &cursor));
    else
        TRY(txn_elements(t, o, 0, &cursor));
    while ((samples == 0 || seen < samples) && (e = txn_cursor_next(&cursor)) == OK) {
        sum += cursor.name.size + cursor.value.size;
        seen++;
        covered = kind == OBJ_ROWS_CHUNKS ? cursor.index + 1 : seen; /* chunks of zeros have no rows */
    }
    txn_cursor_close(&cursor);
    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    *bytes = e == ERR_NOT_FOUND || seen == 0 ? sum : (uint64_t)((double)sum * (double)(rows > covered ? rows : covered) / (double)covered);
    if (o->type == OBJ_ZSET)
        *bytes *= 2; /* by member and by score */
    return OK;
}

bool packed_names_sound(struct slice run, uint64_t count)
{
    size_t entries;

    return packed_valid(run, &entries) && entries == count;
}

bool packed_pairs_sound(struct slice run, uint64_t count)
{
    size_t entries;

    return packed_valid(run, &entries) && entries == 2 * count;
}
