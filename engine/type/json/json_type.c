/*
 * json_type.c - the row of JSON documents. A document is its own one part, in either form.
 */
#include "engine/json/print.h"
#include "engine/type/common/type.h"
#include "engine/type/common/value_copy.h"
#include "engine/type/json/json_document.h"

static const char *encoding(const struct obj *o)
{
    (void)o;
    return "raw";
}

static enum err next(struct value_walk *w, struct value_part *part)
{
    if (w->started)
        return ERR_NOT_FOUND;
    if (w->form == OBJ_BIG)
        TRY(json_document_gather(w));
    w->started = true;
    part->name = w->form == OBJ_BIG ? buf_slice(&w->whole) : w->value;
    return OK;
}

static enum err build(struct value_build *b, const struct value_part *part)
{
    TRY(json_document_format(b->txn, part->name.size));
    json_document_fill(b->txn, b->o, part->name.data);
    return OK;
}

static void command(struct effect_run *run, const struct value_part *part)
{
    struct buf text = {0};

    json_print(&(struct json_printer){.out = &text}, part->name.data);
    effect_run_whole(run, (const struct slice[]){SLICE_LITERAL("JSON.SET"), run->key, SLICE_LITERAL("$"), buf_slice(&text)}, 4);
    buf_free(&text);
}

static void digest(const struct value_digest *d, const struct value_part *part)
{
    d->mix(d->sum, part->name);
}

const struct type json_type = {
    .id = OBJ_JSON,
    .name = "ReJSON-RL",
    .encoding = encoding,
    .next = next,
    .build = build,
    .command = command,
    .digest = digest,
    .copy = value_copy_parts,
};
