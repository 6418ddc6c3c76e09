/*
 * stream_type.c - the row of streams. The parts: entries, then what is known of the whole, then groups (stream_part.h).
 */
#include "engine/type/common/packed.h"
#include "engine/type/common/type.h"
#include "engine/type/common/value_copy.h"
#include "engine/type/stream/stream_commands.h"
#include "engine/type/stream/stream_group.h"
#include "engine/type/stream/stream_idmp.h"
#include "engine/type/stream/stream_part.h"

static const char *encoding(const struct obj *o)
{
    (void)o;
    return "stream";
}

/* ---- Walking ---- */

enum { ENTRIES, HEAD_GIVEN, GROUPS }; /* value_walk.position; HEAD_GIVEN: w->row is still to be given */

static enum err give_head(struct value_walk *w, struct value_part *part)
{
    struct stream_part_head *head = (struct stream_part_head *)(void *)w->own;

    if (w->value.size < sizeof(struct obj_big) + sizeof head->head)
        return value_damaged(w);
    memcpy(&head->head, w->value.data + sizeof(struct obj_big), sizeof head->head);
    head->count = w->count;
    *part = (struct value_part){.kind = STREAM_PART_HEAD, .value = slice_of(head, sizeof *head)};
    return OK;
}

/* Without the counters: no command can set them, so a copy counts anew, on the master as on its replicas. */
static enum err give_idmp(struct value_walk *w, struct value_part *part)
{
    struct stream_idmp_row row;

    if (w->row.value.size != sizeof row)
        return value_damaged(w);
    memcpy(&row, w->row.value.data, sizeof row);
    row.added = row.duplicates = 0;
    memcpy(w->own, &row, sizeof row);
    *part = (struct value_part){.kind = STREAM_PART_IDMP, .value = slice_of(w->own, sizeof row)};
    return OK;
}

/* A row as a part; ERR_NOT_FOUND: it is none. */
static enum err give_row(struct value_walk *w, struct value_part *part)
{
    struct slice name = w->row.name, value = w->row.value;
    unsigned kind;
    size_t size;

    if (name.size == STREAM_ENTRY_NAME && name.data[0] == STREAM_ROW_ENTRY) {
        *part = (struct value_part){.name = name, .value = value};
        return OK;
    }
    if (name.size == STREAM_IDMP_SETTINGS_NAME && name.data[0] == STREAM_ROW_IDMP)
        return give_idmp(w, part);
    if (stream_idmp_parse(name, &(struct stream_idmp_record){0})) {
        *part = (struct value_part){.kind = STREAM_PART_IDMP_RECORD, .name = name};
        return OK;
    }
    if (name.size < 6 || name.data[0] != STREAM_ROW_GROUP || name.data[5] == STREAM_GROUP_CONSUMER_NAME)
        return ERR_NOT_FOUND;
    if (name.data[5] == STREAM_GROUP_ITSELF) {
        kind = STREAM_PART_GROUP;
        size = sizeof(struct stream_group_row);
    } else if (name.data[5] == STREAM_GROUP_CONSUMER && name.size == 11) {
        kind = STREAM_PART_CONSUMER;
        size = sizeof(struct stream_consumer_row);
    } else {
        kind = name.data[5] == STREAM_GROUP_PENDING ? STREAM_PART_GROUP_PENDING : STREAM_PART_PENDING;
        size = 0;
    }
    if (value.size < size || (size == 0 && (value.size != sizeof(struct stream_pending_row) || name.size < 22)))
        return value_damaged(w);
    *part = (struct value_part){.kind = kind, .name = name, .value = value};
    if (size > 0) {
        part->name = slice_of(value.data + size, value.size - size);
        part->value.size = size;
    }
    return OK;
}

static enum err next(struct value_walk *w, struct value_part *part)
{
    enum err e;

    if (!w->started)
        TRY(value_rows_ordered(w));
    w->started = true;
    for (;;) {
        if (w->position != HEAD_GIVEN || w->rows == 0) {
            e = value_row(w);
            if (e != OK && (e != ERR_NOT_FOUND || w->position != ENTRIES))
                return e;
            w->rows = e == OK;
        }
        if (w->position == HEAD_GIVEN && w->rows == 0)
            return ERR_NOT_FOUND;
        if (w->position == ENTRIES && (w->rows == 0 || w->row.name.data[0] != STREAM_ROW_ENTRY)) {
            w->position = HEAD_GIVEN;
            return give_head(w, part);
        }
        if (w->position == HEAD_GIVEN)
            w->position = GROUPS;
        if ((e = give_row(w, part)) != ERR_NOT_FOUND)
            return e;
    }
}

/* ---- Building ---- */

struct place { /* in b->last: what the parts that follow belong to */
    uint32_t group, consumer;
};

static struct place place_get(const struct value_build *b)
{
    struct place p = {0};

    if (b->last.size == sizeof p)
        memcpy(&p, b->last.data, sizeof p);
    return p;
}

static void place_set(struct value_build *b, struct place p)
{
    buf_clear(&b->last);
    buf_append(&b->last, &p, sizeof p);
}

/* The object may be quite new, or have rows and no head. */
static enum err prepare(struct value_build *b)
{
    struct stream_head head = {0};
    struct obj *o = b->o;

    if (o->form != OBJ_BIG)
        TRY(txn_make_big(b->txn, o));
    if (o->value_size == sizeof(struct obj_big))
        obj_value_splice(o, o->value_size, 0, slice_of(&head, sizeof head));
    return OK;
}

static void build_head(struct value_build *b, const struct value_part *part)
{
    struct stream_head built = stream_head_get(b->o);
    struct stream_part_head from;

    memcpy(&from, part->value.data, sizeof from);
    built.last = from.head.last;
    built.deleted = from.head.deleted;
    built.added = from.head.added;
    stream_head_set(b->txn, b->o, &built);
}

static void build_group(struct value_build *b, const struct value_part *part)
{
    struct stream_group g = {.name = part->name, .number = stream_head_get(b->o).next_group};

    memcpy(&g.row, part->value.data, sizeof g.row);
    g.row.next_consumer = g.row.consumers;
    stream_group_create(b->txn, b->o, part->name, g.row.last, g.row.read);
    stream_group_save(b->txn, b->o, &g);
    place_set(b, (struct place){g.number, UINT32_MAX});
}

static void build_consumer(struct value_build *b, const struct value_part *part)
{
    struct place p = place_get(b);
    struct stream_group g = {.number = p.group};
    struct stream_consumer c = {.name = part->name, .number = ++p.consumer};

    g.row.next_consumer = p.consumer;
    stream_consumer_create(b->txn, b->o, &g, part->name, &c);
    memcpy(&c.row, part->value.data, sizeof c.row);
    stream_consumer_save(b->txn, b->o, &g, &c);
    place_set(b, p);
}

static void build_pending(struct value_build *b, const struct value_part *part)
{
    struct stream_id id = stream_id_of_name(part->name);
    struct place p = place_get(b);
    struct stream_name name = stream_pending_name(p.group, id), own = stream_own_name(p.group, p.consumer, id);
    struct stream_pending_row row;

    memcpy(&row, part->value.data, sizeof row);
    row.consumer = p.consumer;
    txn_element_put(b->txn, b->o, stream_name_slice(&name), slice_of(&row, sizeof row));
    txn_element_put(b->txn, b->o, stream_name_slice(&own), slice_of(&row, sizeof row));
}

static enum err build_released(struct value_build *b, const struct value_part *part)
{
    struct stream_consumer nobody;
    struct stream_pending_row row;
    struct stream_group g;
    struct buf name = {0};
    enum err e;

    TRY(stream_group_at(b->txn, b->o, place_get(b).group, &g));
    buf_append_slice(&name, g.name);
    g.name = buf_slice(&name);
    g.row.pending--; /* its part has counted the entry already */
    memcpy(&row, part->value.data, sizeof row);
    e = stream_pending_release(b->txn, b->o, &g, stream_id_of_name(part->name), NULL, row.deliveries, &nobody);
    buf_free(&name);
    return e;
}

static enum err build_idmp(struct value_build *b, const struct value_part *part)
{
    struct stream_idmp_record record;
    struct stream_idmp_row settings;

    if (part->kind == STREAM_PART_IDMP) {
        memcpy(&settings, part->value.data, sizeof settings);
        stream_idmp_save(b->txn, b->o, &settings);
        return OK;
    }
    if (!stream_idmp_parse(part->name, &record))
        return err_set(ERR_CORRUPT, "a stream's record of an idempotent producer is damaged");
    TRY(stream_idmp_get(b->txn, b->o, &settings));
    settings.added++; /* as its XIDMPRECORD does */
    stream_idmp_save(b->txn, b->o, &settings);
    return stream_idmp_put(b->txn, b->o, &settings, &record);
}

static enum err build(struct value_build *b, const struct value_part *part)
{
    TRY(prepare(b));
    switch (part->kind) {
    case STREAM_PART_ENTRY: stream_append(b->txn, b->o, stream_id_of_name(part->name), part->value); break;
    case STREAM_PART_HEAD: build_head(b, part); break;
    case STREAM_PART_GROUP: build_group(b, part); break;
    case STREAM_PART_CONSUMER: build_consumer(b, part); break;
    case STREAM_PART_PENDING: build_pending(b, part); break;
    case STREAM_PART_RELEASED: return build_released(b, part);
    case STREAM_PART_IDMP:
    case STREAM_PART_IDMP_RECORD: return build_idmp(b, part);
    default: break;
    }
    return OK;
}

/* As Redis: of entries alone. */
static void digest(const struct value_digest *d, const struct value_part *part)
{
    struct packed p = packed_begin(part->value);
    char text[STREAM_ID_TEXT];
    struct slice id;

    if (part->kind != STREAM_PART_ENTRY)
        return;
    id = stream_id_format(text, stream_id_of_name(part->name));
    *(char *)memchr(text, '-', id.size) = '.';
    d->mix(d->sum, id);
    while (packed_next(&p))
        d->mix(d->sum, p.entry);
}

const struct type stream_type = {
    .id = OBJ_STREAM,
    .name = "stream",
    .encoding = encoding,
    .next = next,
    .build = build,
    .command = stream_command,
    .copy_commands = stream_copy_commands,
    .digest = digest,
    .copy = value_copy_parts,
};
