/*
 * hash_field.c - see hash_field.h.
 */
#include "engine/type/common/hash_field.h"

#include <math.h>
#include <string.h>

#include "engine/type/common/value_walk.h"

bool hash_field_split(struct slice record, struct slice row, struct hash_field *out)
{
    struct slice tag = obj_timed_tag(record);
    double time;
    size_t head = sizeof time + tag.size;

    if (tag.size > 0 && (row.size < head || memcmp(row.data + sizeof time, tag.data, tag.size) != 0)) {
        *out = (struct hash_field){.value = row};
        return true;
    }
    if (row.size < head)
        return false;
    memcpy(&time, row.data, sizeof time);
    *out = (struct hash_field){slice_of(row.data + head, row.size - head), isinf(time) ? 0 : (msec_t)time};
    return true;
}

bool hash_field_gone(const struct txn *t, const struct hash_field *f)
{
    return f->expire_ms != 0 && f->expire_ms <= txn_now(t) && !txn_is_replay(t);
}

enum err hash_find_expiring_field(const struct value_walk *hash)
{
    struct value_walk w = *hash;
    struct value_part field = {0};
    enum err e;

    w.any_order = true;
    while ((e = value_next(&w, &field)) == OK && isinf(field.score))
        continue;
    value_walk_end(&w);
    return e;
}
