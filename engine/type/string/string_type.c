/*
 * string_type.c - the row of strings. The parts are pieces of the value: all of a PLAIN one, the chunks of a BIG one.
 */
#include "engine/type/string/string.h"
#include "engine/set/txn/bounds.h"
#include "engine/type/string/string_big.h"
#include "engine/type/common/type.h"

static const uint8_t zeros[OBJ_CHUNK_BYTES];

/* The next chunk that is there, or the end of the value. */
static enum err chunk_next(struct value_walk *w)
{
    enum err e = value_row(w);

    w->chunk = (struct slice){0};
    w->chunk_at = w->count;
    if (e == OK) {
        w->chunk = w->row.value;
        w->chunk_at = w->row.index * OBJ_CHUNK_BYTES;
        if (w->chunk_at < w->position || w->chunk_at + w->chunk.size > w->count)
            return value_damaged(w);
    }
    return e == ERR_NOT_FOUND ? OK : e;
}

/* What lies between chunks, and behind a short one, is zeros. */
static enum err next_big(struct value_walk *w, struct value_part *part)
{
    if (!w->started) {
        TRY(value_rows_indexed(w, 0));
        w->started = true;
        TRY(chunk_next(w));
    }
    while (w->position == w->chunk_at && w->chunk.size == 0 && w->position < w->count)
        TRY(chunk_next(w));
    if (w->position == w->count)
        return ERR_NOT_FOUND;
    if (w->position < w->chunk_at) {
        uint64_t gap = w->chunk_at - w->position;

        part->name = slice_of(zeros, gap < sizeof zeros ? (size_t)gap : sizeof zeros);
    } else {
        part->name = w->chunk;
    }
    w->position += part->name.size;
    if (part->name.data == w->chunk.data) { /* given: the row stays under it until the next step */
        w->chunk = (struct slice){0};
        w->chunk_at = w->position;
    }
    return OK;
}

static enum err next(struct value_walk *w, struct value_part *part)
{
    if (w->form == OBJ_BIG)
        return next_big(w, part);
    if (w->started)
        return ERR_NOT_FOUND;
    w->started = true;
    part->name = w->value;
    return OK;
}

static enum err build(struct value_build *b, const struct value_part *part)
{
    if (b->o->form == OBJ_PLAIN && b->o->value_size == 0)
        return string_set(b->txn, b->o, part->name, true);
    return string_append(b->txn, b->o, part->name);
}

static void command(struct effect_run *run, const struct value_part *part)
{
    const struct slice words[] = {run->any ? SLICE_LITERAL("APPEND") : SLICE_LITERAL("SET"), run->key, part->name};

    effect_run_whole(run, words, 3);
}

static void digest(const struct value_digest *d, const struct value_part *part)
{
    d->mix(d->sum, part->name);
}

static enum err copy_chunks(struct txn *t, struct obj *from, struct obj *to)
{
    struct txn_cursor c;
    enum err e;

    TRY(txn_make_big(t, to));
    obj_count_set(to, obj_count(from));
    TRY(txn_indexes(t, from, 0, false, &c));
    while ((e = txn_cursor_next(&c)) == OK)
        txn_index_put(t, to, c.index, c.value);
    txn_cursor_close(&c);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* In the log it is one SET. */
static enum err copy(struct txn *t, struct obj *from, struct obj *to)
{
    struct buf whole = {0};
    struct slice value;
    bool large = from->form == OBJ_BIG && txn_string_is_large(t, obj_count(from));
    enum err e;

    if (from->form != OBJ_BIG)
        obj_value_set(to, obj_value(from));
    else if (!large)
        TRY(copy_chunks(t, from, to));
    to->marks = from->marks;
    txn_changed(t, to);
    e = string_get(t, from, &whole, &value);
    if (e == OK && large)
        e = string_big_make(t, to, value);
    if (e == OK)
        TXN_EFFECT(t, to, SLICE_LITERAL("SET"), obj_key(to), value);
    buf_free(&whole);
    return e;
}

const struct type string_type = {
    .id = OBJ_STRING,
    .name = "string",
    .encoding = string_encoding,
    .pieces = true,
    .count_max = STRING_BYTES_MAX,
    .next = next,
    .build = build,
    .command = command,
    .copy_bytes = string_length,
    .digest = digest,
    .copy = copy,
};
