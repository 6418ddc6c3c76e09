/*
 * hash_timed_type.c - the row of hashes whose fields expire. A part's score is the field's time, +infinity if it has none.
 */
#include <math.h>

#include "base/num.h"
#include "engine/type/common/element_walk.h"
#include "engine/type/common/insertion_order.h"
#include "engine/type/common/type.h"
#include "engine/type/common/value_copy.h"
#include "engine/type/hash/hash_timed.h"

static const char *encoding(const struct obj *o)
{
    return (o->marks & OBJ_MARK_LARGE) != 0 ? "hashtable" : "listpackex";
}

static enum err next(struct value_walk *w, struct value_part *part)
{
    struct hash_field f;

    if (!w->started)
        TRY(value_rows_named(w));
    w->started = true;
    TRY(value_row(w));
    if (!hash_field_split(w->value, w->row.value, &f))
        return value_damaged(w);
    part->name = w->row.name;
    part->value = f.value;
    part->score = f.expire_ms != 0 ? (double)f.expire_ms : INFINITY;
    return OK;
}

static enum err build(struct value_build *b, const struct value_part *part)
{
    const struct hash_field f = {part->value, isinf(part->score) ? 0 : (msec_t)part->score};
    bool created;

    if (b->o->form != OBJ_BIG)
        TRY(element_make_big(b->txn, b->o));
    TRY(hash_field_put(b->txn, b->o, part->name, &f, &created));
    if (part->kind == HASH_PART_IN_REPLY_ORDER && f.expire_ms != 0)
        insertion_order_move_first(b->o, part->name);
    return OK;
}

static void command(struct effect_run *run, const struct value_part *part)
{
    char text[NUM_TEXT_MAX];

    effect_run_verb(run, "HSET");
    effect_run_add2(run, part->name, part->value);
    if (isinf(part->score))
        return;
    effect_run_whole(run, (const struct slice[]){SLICE_LITERAL("HPEXPIREAT"), run->key,
                                                 slice_of(text, num_format_i64(text, (int64_t)part->score)), SLICE_LITERAL("FIELDS"),
                                                 SLICE_LITERAL("1"), part->name}, 6);
}

static void digest(const struct value_digest *d, const struct value_part *part)
{
    (isinf(part->score) ? d->add_pair : d->add_timed_pair)(d->sum, part->name, part->value);
}

const struct type hash_timed_type = {
    .id = OBJ_HASH_TIMED,
    .name = "hash",
    .encoding = encoding,
    .distinct = true,
    .next = next,
    .build = build,
    .command = command,
    .digest = digest,
    .copy = value_copy_parts,
};
