/*
 * filter_type.c - the rows of Bloom and cuckoo filters in the table of types. filter.h describes their parts.
 */
#include "base/num.h"
#include "engine/type/common/type.h"
#include "engine/type/common/value_copy.h"
#include "engine/type/filter/filter.h"

static const char *encoding(const struct obj *o)
{
    (void)o;
    return "raw";
}

static struct slice head_of(const struct value_walk *w)
{
    return slice_of(w->value.data + sizeof(struct obj_big), w->value.size - sizeof(struct obj_big));
}

/* w->at is the layer of the last row, and w->position is where that layer begins. */
static enum err next_bytes(struct value_walk *w, struct value_part *part)
{
    const struct filter_kind *kind = filter_kind_of(w->type->id);
    struct filter_place place;
    uint64_t layer_bytes;

    TRY(value_row(w));
    place = (struct filter_place){.layer = (w->row.index >> 32) - 1, .offset = (w->row.index & UINT32_MAX) * FILTER_CHUNK_BYTES};
    if (place.layer >= kind->layers(head_of(w)) || place.offset >= (layer_bytes = kind->layer_bytes(head_of(w), place.layer)))
        return value_damaged(w);
    for (; w->at < place.layer; w->at++)
        w->position += kind->layer_bytes(head_of(w), w->at);
    place.position = w->position + place.offset;
    memcpy(w->own, &place, sizeof place);
    *part = (struct value_part){.kind = FILTER_PART_BYTES, .name = w->row.value, .value = slice_of(w->own, sizeof place)};
    while (part->name.size > 0 && part->name.data[part->name.size - 1] == 0)
        part->name.size--;
    return part->name.size <= layer_bytes - place.offset ? OK : value_damaged(w);
}

static enum err next(struct value_walk *w, struct value_part *part)
{
    if (w->started)
        return next_bytes(w, part);
    if (w->form != OBJ_BIG || w->value.size < sizeof(struct obj_big) || !filter_kind_of(w->type->id)->is_sound(head_of(w)))
        return value_damaged(w);
    TRY(value_rows_indexed(w, 0));
    w->started = true;
    *part = (struct value_part){.kind = FILTER_PART_HEAD, .name = head_of(w)};
    return OK;
}

static struct filter_place place_of(const struct value_part *part)
{
    struct filter_place place;

    memcpy(&place, part->value.data, sizeof place);
    return place;
}

static enum err build(struct value_build *b, const struct value_part *part)
{
    if (b->o->form != OBJ_BIG) {
        TRY(txn_format(b->txn, (enum obj_type)b->o->type));
        TRY(txn_make_big(b->txn, b->o));
    }
    if (part->kind == FILTER_PART_BYTES)
        return filter_write(b->txn, b->o, place_of(part).layer, place_of(part).offset, part->name);
    filter_head_write(b->txn, b->o, 0, part->name.data, part->name.size);
    return OK;
}

/* The iterator of LOADCHUNK is 1 for the head. For bytes it is 1 more than the position behind them. */
static void load_chunk(const struct filter_kind *kind, struct effect_run *run, const struct value_part *part)
{
    uint64_t iterator = part->kind == FILTER_PART_HEAD ? 1 : 1 + place_of(part).position + part->name.size;
    char text[NUM_TEXT_MAX];
    const struct slice words[] = {slice_str(kind->load_command), run->key, slice_of(text, num_format_u64(text, iterator)), part->name};

    effect_run_whole(run, words, sizeof words / sizeof *words);
}

static void bloom_command(struct effect_run *run, const struct value_part *part)
{
    load_chunk(&bloom_kind, run, part);
}

static void cuckoo_command(struct effect_run *run, const struct value_part *part)
{
    load_chunk(&cuckoo_kind, run, part);
}

static void digest(const struct value_digest *d, const struct value_part *part)
{
    d->mix(d->sum, part->name);
    if (part->kind == FILTER_PART_BYTES)
        d->mix(d->sum, part->value);
}

const struct type bloom_type = {
    .id = OBJ_BLOOM,
    .name = "MBbloom--",
    .encoding = encoding,
    .next = next,
    .build = build,
    .command = bloom_command,
    .digest = digest,
    .copy = value_copy_parts,
};

const struct type cuckoo_type = {
    .id = OBJ_CUCKOO,
    .name = "MBbloomCF",
    .encoding = encoding,
    .next = next,
    .build = build,
    .command = cuckoo_command,
    .digest = digest,
    .copy = value_copy_parts,
};
