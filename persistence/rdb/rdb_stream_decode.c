/*
 * rdb_stream_decode.c - reads a stream in any of the five versions of its layout (rdb_stream.h).
 *
 * (1) Entries are given one by one as a node is read: no more than a node is in memory.
 * (2) What is pending comes twice, by group with times, by consumer without: the first is kept while the group is read.
 * (3) Whatever stream_type.c relies on is checked here: ids ascend, names of groups and consumers are distinct, each pending entry has
 *     one consumer or is released, counts are true.
 * (4) A pending ID of 0-0 is left out. Earlier versions of Cairn could make one, but it names no entry, and no command can rebuild it.
 */
#include <stdlib.h>

#include "engine/type/common/packed.h"
#include "engine/type/stream/stream_group.h"
#include "engine/type/stream/stream_idmp.h"
#include "engine/type/stream/stream_part.h"
#include "persistence/rdb/rdb_format.h"
#include "persistence/rdb/rdb_object.h"
#include "persistence/rdb/rdb_stream.h"

/* ---- Reading entries ---- */

struct node {
    struct rdb_blob blob;
    struct stream_id master, first, last; /* first, last: of the live entries so far */
    struct buf fields;             /* packed names of the master entry */
    uint64_t field_count, entries; /* entries: of all nodes */
};

static enum err blob_step(struct rdb_blob *b)
{
    enum err e = rdb_blob_next(b);

    return e == ERR_NOT_FOUND ? err_set(ERR_CORRUPT, "a stream's node ends early") : e;
}

static enum err blob_number(struct rdb_blob *b, int64_t *out)
{
    *out = 0; /* the compiler cannot see that err_set never returns OK */
    TRY(blob_step(b));
    if (!b->is_number)
        return err_set(ERR_CORRUPT, "a stream's node has text where a number belongs");
    *out = b->number;
    return OK;
}

static enum err read_master(struct node *n, int64_t *live, int64_t *deleted)
{
    int64_t fields, end;

    TRY(blob_number(&n->blob, live));
    TRY(blob_number(&n->blob, deleted));
    TRY(blob_number(&n->blob, &fields));
    if (*live < 0 || *deleted < 0 || fields < 0)
        return err_set(ERR_CORRUPT, "a stream node has an invalid number of entries (%lld)", (long long)*live);
    buf_clear(&n->fields);
    n->field_count = (uint64_t)fields;
    for (int64_t i = 0; i < fields; i++) {
        TRY(blob_step(&n->blob));
        packed_write(&n->fields, n->blob.entry);
    }
    TRY(blob_number(&n->blob, &end));
    return end == 0 ? OK : err_set(ERR_CORRUPT, "the first entry of a stream node is not terminated");
}

/* Fields and values of an entry into run; *elements: of the listpack. */
static enum err read_fields(struct node *n, int64_t flags, struct buf *run, int64_t *elements)
{
    struct packed names = packed_begin(buf_slice(&n->fields));
    int64_t count = (int64_t)n->field_count;

    buf_clear(run);
    if (!(flags & RDB_ENTRY_SAME_FIELDS))
        TRY(blob_number(&n->blob, &count));
    if (count < 0)
        return err_set(ERR_CORRUPT, "a stream entry has an invalid number of fields (%lld)", (long long)count);
    for (int64_t i = 0; i < count; i++) {
        if (flags & RDB_ENTRY_SAME_FIELDS) {
            if (!packed_next(&names))
                return err_set(ERR_CORRUPT, "the fields of a stream entry are missing");
            packed_write(run, names.entry);
        } else {
            TRY(blob_step(&n->blob));
            packed_write(run, n->blob.entry);
        }
        TRY(blob_step(&n->blob));
        packed_write(run, n->blob.entry);
    }
    *elements = flags & RDB_ENTRY_SAME_FIELDS ? count + 3 : 2 * count + 4;
    return OK;
}

static enum err read_entry(struct rdb_decoding *d, struct node *n, int64_t *live, int64_t *deleted)
{
    int64_t flags, ms, seq, elements = 0, said;
    struct stream_name name;
    struct stream_id id;

    TRY(blob_number(&n->blob, &flags));
    TRY(blob_number(&n->blob, &ms));
    TRY(blob_number(&n->blob, &seq));
    id = (struct stream_id){n->master.ms + (uint64_t)ms, n->master.seq + (uint64_t)seq};
    TRY(read_fields(n, flags, &d->value, &elements));
    TRY(blob_number(&n->blob, &said));
    if (said != elements)
        return err_set(ERR_CORRUPT, "a stream entry does not have its declared size");
    if (flags & RDB_ENTRY_DELETED) { /* after XSETID, its ID may be higher than those that follow */
        --*deleted;
        return OK;
    }
    if (stream_id_compare(id, n->last) <= 0)
        return err_set(ERR_CORRUPT, "a stream's ids do not ascend");
    n->last = id;
    --*live;
    if (n->entries++ == 0)
        n->first = id;
    name = stream_entry_name(id);
    return rdb_part(d, &(struct value_part){.name = stream_name_slice(&name), .value = buf_slice(&d->value)});
}

static enum err read_node(struct rdb_decoding *d, struct node *n)
{
    int64_t live = 0, deleted = 0;
    struct slice text;
    size_t entries;

    TRY(rdb_get_string(d->in, &d->name, &text));
    if (text.size != 16)
        return err_set(ERR_CORRUPT, "a stream node has an ID of %zu bytes", text.size);
    n->master = stream_id_of_name(text);
    TRY(rdb_get_string(d->in, &d->name, &text));
    TRY(rdb_blob_check(RDB_BLOB_LISTPACK, text, &entries));
    TRY(rdb_blob_open(&n->blob, RDB_BLOB_LISTPACK, text));
    TRY(read_master(n, &live, &deleted));
    while (live + deleted > 0)
        TRY(read_entry(d, n, &live, &deleted));
    if (live != 0 || rdb_blob_next(&n->blob) != ERR_NOT_FOUND)
        return err_set(ERR_CORRUPT, "a stream node does not have its declared number of entries");
    return OK;
}

/* ---- Reading the rest ---- */

static unsigned version_of(const struct rdb_format *f)
{
    static const uint8_t numbers[] = {RDB_STREAM_LISTPACKS, RDB_STREAM_LISTPACKS_2, RDB_STREAM_LISTPACKS_3, RDB_STREAM_LISTPACKS_4};
    unsigned version = 1;

    while (version <= sizeof numbers && f != rdb_format(numbers[version - 1]))
        version++;
    return version;
}

static enum err get_id(struct rdb_input *in, struct stream_id *out)
{
    TRY(rdb_get_length(in, &out->ms));
    return rdb_get_length(in, &out->seq);
}

static enum err get_raw_id(struct rdb_input *in, struct stream_id *out)
{
    uint8_t bytes[16];

    TRY(rdb_get_bytes(in, bytes, sizeof bytes));
    *out = stream_id_of_name(slice_of(bytes, sizeof bytes));
    return OK;
}

static enum err read_head(struct rdb_decoding *d, const struct rdb_format *f, const struct node *n, struct stream_part_head *out,
                          uint64_t *groups)
{
    struct stream_part_head head = {0};
    struct stream_id first;

    TRY(rdb_get_length(d->in, &head.count));
    TRY(get_id(d->in, &head.head.last));
    head.head.added = head.count;
    if (version_of(f) > 1) {
        TRY(get_id(d->in, &first)); /* found anew */
        TRY(get_id(d->in, &head.head.deleted));
        TRY(rdb_get_length(d->in, &head.head.added));
    }
    if (head.count != n->entries || head.head.added < head.count || stream_id_compare(head.head.last, n->last) < 0 ||
        (stream_id_is_zero(head.head.last) && head.count > 0))
        return rdb_bad(d->in, "a stream has other entries than it says");
    TRY(rdb_part(d, &(struct value_part){.kind = STREAM_PART_HEAD, .value = slice_of(&head, sizeof head)}));
    *out = head;
    return rdb_get_length(d->in, groups);
}

struct pending {
    struct stream_id id;
    struct stream_pending_row row;
    uint64_t taken;
};

static enum err read_pending(struct rdb_input *in, uint64_t count, struct buf *out)
{
    struct stream_id last = {0};

    buf_clear(out);
    for (uint64_t i = 0; i < count; i++) {
        struct pending p = {0};

        TRY(get_raw_id(in, &p.id));
        TRY(rdb_get_u64(in, (uint64_t *)&p.row.delivered_ms));
        TRY(rdb_get_length(in, &p.row.deliveries));
        if (i > 0 && stream_id_compare(p.id, last) <= 0)
            return rdb_bad(in, "pending ids of a stream do not ascend");
        last = p.id;
        buf_append(out, &p, sizeof p);
    }
    return OK;
}

static int by_id(const void *a, const void *b)
{
    return stream_id_compare(((const struct pending *)a)->id, ((const struct pending *)b)->id);
}

static enum err take_pending(struct rdb_decoding *d, const struct buf *pending, struct pending *out)
{
    struct pending *p;

    TRY(get_raw_id(d->in, &out->id));
    p = pending->size == 0 ? NULL : bsearch(out, pending->data, pending->size / sizeof *p, sizeof *p, by_id);
    if (p == NULL || p->taken)
        return rdb_bad(d->in, "a pending entry of a consumer that its group does not have");
    p->taken = 1;
    *out = *p;
    return OK;
}

/* `first` has been taken already. Rule (4). */
static enum err give_pending(struct rdb_decoding *d, unsigned kind, uint64_t count, const struct buf *pending, struct pending first)
{
    struct pending p = first;

    for (uint64_t i = stream_id_is_zero(first.id); i < count; i++) {
        struct stream_name name = {.size = 0};

        if (i > 0)
            TRY(take_pending(d, pending, &p));
        if (stream_id_is_zero(p.id))
            return rdb_bad(d->in, "pending ids of a consumer do not ascend");
        stream_name_id(&name, p.id);
        TRY(rdb_part(d, &(struct value_part){.kind = kind, .name = stream_name_slice(&name), .value = slice_of(&p.row, sizeof p.row)}));
    }
    return OK;
}

static enum err read_name(struct rdb_decoding *d, struct rdb_names *names, struct slice *out)
{
    TRY(rdb_get_string(d->in, &d->name, out));
    if (!rdb_names_add(names, *out))
        return rdb_bad(d->in, "a name of a stream's groups comes twice");
    buf_clear(&d->value);
    buf_append_slice(&d->value, *out);
    *out = buf_slice(&d->value);
    return OK;
}

static enum err read_consumer(struct rdb_decoding *d, const struct rdb_format *f, struct rdb_names *names, const struct buf *pending,
                              uint64_t *left)
{
    struct stream_consumer_row row;
    struct pending first = {0};
    uint64_t count;
    struct slice name;

    TRY(read_name(d, names, &name));
    TRY(rdb_get_u64(d->in, (uint64_t *)&row.seen_ms));
    row.active_ms = row.seen_ms;
    if (version_of(f) > 2)
        TRY(rdb_get_u64(d->in, (uint64_t *)&row.active_ms));
    TRY(rdb_get_length(d->in, &count));
    if (count > *left)
        return rdb_bad(d->in, "a consumer has more pending entries than its group");
    *left -= count;
    if (count > 0)
        TRY(take_pending(d, pending, &first));
    row.pending = count - (count > 0 && stream_id_is_zero(first.id));
    TRY(rdb_part(d, &(struct value_part){.kind = STREAM_PART_CONSUMER, .name = name, .value = slice_of(&row, sizeof row)}));
    return give_pending(d, STREAM_PART_PENDING, count, pending, first);
}

struct group_reader {
    const struct rdb_format *format;
    const struct node *node;
    struct stream_part_head head;
    struct rdb_names names, consumers;
    struct buf pending;
};

static enum err read_group(struct rdb_decoding *d, struct group_reader *r)
{
    struct stream_group_row row = {0};
    struct pending first = {0};
    uint64_t read, left, count;
    struct slice name;

    TRY(read_name(d, &r->names, &name));
    TRY(get_id(d->in, &row.last));
    row.read = stream_position_of(&r->head.head, r->head.count, r->node->first, row.last);
    if (version_of(r->format) > 1) {
        TRY(rdb_get_length(d->in, &read));
        row.read = (int64_t)read;
    }
    TRY(rdb_get_length(d->in, &left));
    TRY(read_pending(d->in, left, &r->pending));
    row.pending = left - (left > 0 && by_id(r->pending.data, &first) == 0);
    TRY(rdb_get_length(d->in, &count));
    if (count > UINT32_MAX)
        return rdb_bad(d->in, "a group of too many consumers");
    row.consumers = row.next_consumer = (uint32_t)count;
    TRY(rdb_part(d, &(struct value_part){.kind = STREAM_PART_GROUP, .name = name, .value = slice_of(&row, sizeof row)}));
    rdb_names_clear(&r->consumers);
    for (uint64_t i = 0; i < count; i++)
        TRY(read_consumer(d, r->format, &r->consumers, &r->pending, &left));
    count = 0;
    if (version_of(r->format) > 4)
        TRY(rdb_get_length(d->in, &count));
    if (count != left)
        return rdb_bad(d->in, "a pending entry without a consumer");
    if (count > 0)
        TRY(take_pending(d, &r->pending, &first));
    return give_pending(d, STREAM_PART_RELEASED, count, &r->pending, first);
}

/* ---- Reading idempotent producers ---- */

static enum err give_settings(struct rdb_decoding *d, const struct stream_idmp_row *row)
{
    return rdb_part(d, &(struct value_part){.kind = STREAM_PART_IDMP, .value = slice_of(row, sizeof *row)});
}

static enum err read_producer(struct rdb_decoding *d, struct group_reader *r)
{
    struct stream_idmp_record record;
    uint64_t count;

    TRY(read_name(d, &r->names, &record.producer));
    TRY(rdb_get_length(d->in, &count));
    for (uint64_t i = 0; i < count; i++) {
        TRY(rdb_get_string(d->in, &d->name, &record.message));
        buf_clear(&r->pending);
        buf_append_slice(&r->pending, record.message); /* it must outlive the reading of the id */
        record.message = buf_slice(&r->pending);
        TRY(get_id(d->in, &record.id));
        if (record.producer.size == 0 || record.message.size == 0)
            return rdb_bad(d->in, "a stream's producer or message without a name");
        stream_idmp_name(&record, &d->name);
        TRY(rdb_part(d, &(struct value_part){.kind = STREAM_PART_IDMP_RECORD, .name = buf_slice(&d->name)}));
    }
    return OK;
}

/* A stream that has only Redis' defaults gets nothing, and so stays one that any replica can take. */
static enum err read_idmp(struct rdb_decoding *d, struct group_reader *r)
{
    struct stream_idmp_row row = {0};
    uint64_t duration_s, size_max, producers;

    TRY(rdb_get_length(d->in, &duration_s));
    TRY(rdb_get_length(d->in, &size_max));
    TRY(rdb_get_length(d->in, &producers));
    if (duration_s < 1 || duration_s > STREAM_IDMP_DURATION_MAX_S || size_max < 1 || size_max > STREAM_IDMP_SIZE_MAX)
        return rdb_bad(d->in, "a stream's IDMP-DURATION or IDMP-MAXSIZE is out of range");
    row.duration_s = (uint32_t)duration_s;
    row.size_max = (uint32_t)size_max;
    if (producers > 0)
        TRY(give_settings(d, &row));
    rdb_names_clear(&r->names);
    for (uint64_t i = 0; i < producers; i++)
        TRY(read_producer(d, r));
    TRY(rdb_get_length(d->in, &row.added));
    TRY(rdb_get_length(d->in, &row.duplicates));
    if (producers == 0 && row.added == 0 && duration_s == STREAM_IDMP_DURATION_S && size_max == STREAM_IDMP_SIZE)
        return OK;
    return give_settings(d, &row);
}

static enum err read_all(struct rdb_decoding *d, const struct rdb_format *f, struct node *n)
{
    struct group_reader r = {.format = f, .node = n};
    uint64_t nodes, groups = 0;
    enum err e = OK;

    TRY(rdb_get_length(d->in, &nodes));
    TRY(rdb_begin(d, f->type, 0));
    for (uint64_t i = 0; i < nodes; i++) {
        e = read_node(d, n);
        if (e == ERR_CORRUPT)
            return err_context(e, "before offset %llu", (unsigned long long)rdb_input_offset(d->in));
        TRY(e);
    }
    TRY(read_head(d, f, n, &r.head, &groups));
    for (uint64_t i = 0; i < groups && e == OK; i++)
        e = read_group(d, &r);
    if (e == OK && version_of(f) > 3)
        e = read_idmp(d, &r);
    rdb_names_free(&r.names);
    rdb_names_free(&r.consumers);
    buf_free(&r.pending);
    return e;
}

enum err rdb_decode_stream(struct rdb_decoding *d, const struct rdb_format *f)
{
    struct node n = {0};
    enum err e = read_all(d, f, &n);

    buf_free(&n.fields);
    return e;
}
