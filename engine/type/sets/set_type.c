/*
 * set_type.c - the row of sets. The parts are the members.
 */
#include "engine/type/common/type.h"
#include "engine/type/common/value_copy.h"
#include "engine/type/sets/sets.h"

static enum err next(struct value_walk *w, struct value_part *part)
{
    if (w->form != OBJ_BIG)
        return value_run_next(w, &part->name) ? OK : ERR_NOT_FOUND;
    if (!w->started)
        TRY(value_rows_named(w));
    w->started = true;
    TRY(value_row(w));
    part->name = w->row.name;
    return OK;
}

static enum err build(struct value_build *b, const struct value_part *part)
{
    return sets_append(b->txn, b->o, part->name);
}

static void command(struct effect_run *run, const struct value_part *part)
{
    effect_run_verb(run, "SADD");
    effect_run_add(run, part->name);
}

static void digest(const struct value_digest *d, const struct value_part *part)
{
    d->add(d->sum, part->name);
}

const struct type set_type = {
    .id = OBJ_SET,
    .name = "set",
    .encoding = sets_encoding,
    .distinct = true,
    .next = next,
    .build = build,
    .command = command,
    .digest = digest,
    .copy = value_copy_parts,
    .packed_sound = packed_names_sound,
};
