/*
 * list_type.c - the row of lists. The parts are the elements from head to tail: one run, or head run, rows and tail run.
 */
#include "engine/type/common/type.h"
#include "engine/type/common/value_copy.h"
#include "engine/type/list/list_big.h"

/* Two runs and the number of rows between them, from the record of a BIG list. */
static enum err begin_big(struct value_walk *w)
{
    struct list_big b;
    struct slice runs;

    if (w->value.size < sizeof b)
        return value_damaged(w);
    memcpy(&b, w->value.data, sizeof b);
    runs = slice_of(w->value.data + sizeof b, w->value.size - sizeof b);
    if (b.ends.head_bytes > runs.size || (uint64_t)b.ends.head_count + b.ends.tail_count > w->count)
        return value_damaged(w);
    w->run = slice_of(runs.data, b.ends.head_bytes);
    w->tail = slice_of(runs.data + b.ends.head_bytes, runs.size - b.ends.head_bytes);
    w->rows = w->count - b.ends.head_count - b.ends.tail_count;
    w->position = b.big.first;
    return w->rows > 0 ? value_rows_indexed(w, b.big.first) : OK;
}

static enum err next(struct value_walk *w, struct value_part *part)
{
    if (!w->started && w->form == OBJ_BIG)
        TRY(begin_big(w));
    w->started = true;
    if (value_run_next(w, &part->name))
        return OK;
    if (w->rows > 0) {
        enum err e = value_row(w);

        if (e == ERR_NOT_FOUND || (e == OK && w->row.index != w->position))
            return value_damaged(w);
        TRY(e);
        w->rows--;
        w->position++;
        part->name = w->row.value;
        return OK;
    }
    if (w->tail.size == 0)
        return ERR_NOT_FOUND;
    w->run = w->tail;
    w->tail = (struct slice){0};
    w->at = 0;
    return next(w, part);
}

static enum err build(struct value_build *b, const struct value_part *part)
{
    return list_push(b->txn, b->o, LIST_TAIL, part->name);
}

static void command(struct effect_run *run, const struct value_part *part)
{
    effect_run_verb(run, "RPUSH");
    effect_run_add(run, part->name);
}

static void digest(const struct value_digest *d, const struct value_part *part)
{
    d->mix(d->sum, part->name);
}

static enum err copy(struct txn *t, struct obj *from, struct obj *to)
{
    TRY(list_copy(t, from, to));
    return value_copy_effects(t, from, to);
}

const struct type list_type = {
    .id = OBJ_LIST,
    .name = "list",
    .encoding = list_encoding,
    .next = next,
    .build = build,
    .command = command,
    .digest = digest,
    .copy = copy,
    .packed_sound = packed_names_sound,
};
