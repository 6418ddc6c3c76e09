/*
 * zset_type.c - the row of sorted sets. The parts are members with their scores, in the order of the set.
 */
#include <math.h>
#include <stdio.h>

#include "base/num.h"
#include "engine/type/common/type.h"
#include "engine/type/common/value_copy.h"
#include "engine/type/zset/zset.h"
#include "engine/type/zset/zset_ends.h"
#include "engine/type/zset/zset_packed.h"

enum { DIGEST_TEXT_MAX = 64 };

static enum err next_packed(struct value_walk *w, struct value_part *part)
{
    struct slice score;

    if (!value_run_next(w, &part->name))
        return ERR_NOT_FOUND;
    if (!value_run_next(w, &score) || score.size != sizeof part->score)
        return value_damaged(w);
    memcpy(&part->score, score.data, sizeof part->score);
    return OK;
}

static enum err begin_big(struct value_walk *w)
{
    double score = -INFINITY;
    struct slice member = {0};

    if (w->o != NULL) { /* not through the marks of what was removed at its lower end */
        zset_ends_renew(w->txn, w->o);
        zset_ends_narrow(w->o, false, &score, &member);
    }
    return value_rows_scored(w, score, member);
}

static enum err next(struct value_walk *w, struct value_part *part)
{
    if (w->form != OBJ_BIG)
        return next_packed(w, part);
    if (!w->started)
        TRY(w->any_order ? value_rows_named(w) : begin_big(w));
    w->started = true;
    TRY(value_row(w));
    part->name = w->row.name;
    part->score = w->row.score;
    if (!w->any_order)
        return OK;
    if (w->row.value.size != sizeof part->score)
        return value_damaged(w);
    memcpy(&part->score, w->row.value.data, sizeof part->score);
    return OK;
}

/* Small ones usually come in order: then they are appended. */
static void build_packed(struct value_build *b, struct slice member, double score)
{
    struct obj *o = b->o;

    if (obj_count(o) == 0 || zset_order(b->last_score, buf_slice(&b->last), score, member) < 0) {
        zset_packed_append(o, member, score);
        b->last_score = score;
        buf_clear(&b->last);
        buf_append_slice(&b->last, member);
    } else {
        struct zset_place place;

        zset_packed_place(o, member, score, &place);
        zset_packed_put(o, &place, member, score);
    }
    obj_count_add(o, 1);
}

static enum err build(struct value_build *b, const struct value_part *part)
{
    struct obj *o = b->o;
    double score = part->score + 0.0; /* -0 becomes 0, as everywhere */

    if (o->form == OBJ_BIG) {
        txn_member_put(b->txn, o, part->name, score, NULL);
        obj_count_add(o, 1);
    } else {
        build_packed(b, part->name, score);
        txn_changed(b->txn, o);
    }
    if (obj_count(o) > ZSET_LISTPACK_ENTRIES_MAX || part->name.size > ZSET_LISTPACK_VALUE_MAX)
        o->marks |= OBJ_MARK_LARGE;
    return o->form != OBJ_BIG && zset_packed_outgrown(o) ? zset_make_big(b->txn, o) : OK;
}

static void command(struct effect_run *run, const struct value_part *part)
{
    char text[NUM_TEXT_MAX];

    effect_run_verb(run, "ZADD");
    effect_run_add2(run, slice_of(text, num_format_double(text, part->score)), part->name);
}

static void digest(const struct value_digest *d, const struct value_part *part)
{
    char score[DIGEST_TEXT_MAX];

    d->add_pair(d->sum, part->name, slice_of(score, (size_t)snprintf(score, sizeof score, "%.17g", part->score)));
}

/* Members and scores: every second entry is a number. */
static bool packed_sound(struct slice run, uint64_t count)
{
    struct packed p = packed_begin(run);

    if (!packed_pairs_sound(run, count))
        return false;
    while (packed_next(&p)) {
        double score;

        if (!packed_next(&p) || p.entry.size != sizeof score)
            return false;
        memcpy(&score, p.entry.data, sizeof score);
        if (isnan(score))
            return false;
    }
    return true;
}

const struct type zset_type = {
    .id = OBJ_ZSET,
    .name = "zset",
    .encoding = zset_encoding,
    .distinct = true,
    .next = next,
    .build = build,
    .command = command,
    .digest = digest,
    .copy = value_copy_parts,
    .packed_sound = packed_sound,
};
