/*
 * hint_filter.c - remembers the expiry times of a slot's records, which come before its hints.
 *
 * (1) Every record with an expiry is written together with its hint. So the record that the filter has seen is not older than the hint
 *     (row_filter.h), and any newer record has a hint of its own.
 * (2) A hash with expiring fields keeps its hints, because they need not name its record's time (rule 7 of expiry.c).
 */
#include "engine/set/maintain/hint_filter.h"

#include "base/alloc.h"
#include "base/array.h"
#include "base/hash.h"
#include "engine/key/record.h"
#include "engine/key/row.h"
#include "engine/set/object/obj.h"

#include <stdlib.h>

enum { TIMES_BYTES_MAX = 512 << 10 }; /* the further keys of a slot keep their hints */

struct key_time {
    uint64_t name_sum; /* first, for array_compare_u64 */
    msec_t ms;
};

struct seen {
    slot_t slot;
    bool is_sorted;
    struct buf times; /* struct key_time */
};

static void note_record(struct seen *s, struct slice key, struct slice value)
{
    struct record record;
    struct row row;

    if (record_decode(value, &record) != OK || record.expire_ms == 0 || record.type == OBJ_HASH_TIMED || row_parse(key, &row) != OK)
        return;
    if (row.slot != s->slot)
        buf_clear(&s->times);
    s->slot = row.slot;
    s->is_sorted = false;
    if (s->times.size < TIMES_BYTES_MAX)
        buf_append(&s->times, &(struct key_time){hash_sum(row.name), record.expire_ms}, sizeof(struct key_time));
}

static bool is_stale(struct seen *s, struct slice key)
{
    size_t count = s->times.size / sizeof(struct key_time);
    const struct key_time *found;
    struct row hint;

    if (count == 0 || row_parse(key, &hint) != OK || hint.slot != s->slot)
        return false;
    if (!s->is_sorted)
        qsort(s->times.data, count, sizeof *found, array_compare_u64);
    s->is_sorted = true;
    found = bsearch(&(uint64_t){hash_sum(hint.name)}, s->times.data, count, sizeof *found, array_compare_u64);
    return found != NULL && found->ms != hint.expire_ms;
}

static bool deletes(void *seen, struct slice key, struct slice value)
{
    uint8_t kind = key.size > sizeof(slot_t) ? key.data[sizeof(slot_t)] : 0;

    if (kind == ROW_KEY)
        note_record(seen, key, value);
    return kind == ROW_EXPIRY && is_stale(seen, key);
}

static void *begin(void)
{
    return xcalloc(1, sizeof(struct seen));
}

static void end(void *seen)
{
    buf_free(&((struct seen *)seen)->times);
    free(seen);
}

const struct row_filter hint_filter = {begin, deletes, end};
