/*
 * rdb_stream.c - streams: nodes of entries, then what is known of the whole, then groups. (2) to (5): from that version on.
 *
 *   nodes, each: id of its master entry (16 bytes, most significant first), listpack:
 *       live, deleted, count of the master's fields, their names, 0
 *       each entry: flags, ms and seq beyond the master's, [count of fields, if not the master's], [name] value ..., elements of this entry
 *   length, last id, (2) first id, highest deleted id, entries added
 *   groups, each: name, last id, (2) entries read, pending: id, delivered ms, deliveries
 *       consumers, each: name, seen ms, (3) active ms, pending: id
 *       (5) released entries: id
 *   (4) idempotent producers: duration, most records; producers, each: name, records, each: idempotent id, id; messages added, duplicates
 *
 * (1) Entries are given one by one as a node is read: no more than a node is in memory.
 * (2) What is pending comes twice, by group with times, by consumer without: the first is kept while the group is read.
 * (3) Whatever stream_type.c relies on is checked here: ids ascend, names of groups and consumers are distinct, each pending entry has
 *     one consumer or is released, counts are true.
 */
#include <stdlib.h>

#include "engine/type/packed.h"
#include "engine/type/stream_group.h"
#include "engine/type/stream_idmp.h"
#include "engine/type/stream_part.h"
#include "persistence/rdb/rdb_format.h"
#include "persistence/rdb/rdb_object.h"

enum { FLAG_DELETED = 1, FLAG_SAME_FIELDS = 2, NODE_ENTRIES = 100, NODE_BYTES = 4096 };

/* ---- Reading entries ---- */

struct node {
    struct rdb_blob blob;
    struct stream_id master, first, last; /* first, last: of all entries so far; last: deleted ones, too */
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
    if (*live <= 0 || *deleted < 0 || fields < 0)
        return err_set(ERR_CORRUPT, "a stream's node of %lld entries", (long long)*live);
    buf_clear(&n->fields);
    n->field_count = (uint64_t)fields;
    for (int64_t i = 0; i < fields; i++) {
        TRY(blob_step(&n->blob));
        packed_write(&n->fields, n->blob.entry);
    }
    TRY(blob_number(&n->blob, &end));
    return end == 0 ? OK : err_set(ERR_CORRUPT, "a stream's node whose first entry does not end");
}

/* Fields and values of an entry into run; *elements: of the listpack. */
static enum err read_fields(struct node *n, int64_t flags, struct buf *run, int64_t *elements)
{
    struct packed names = packed_begin(buf_slice(&n->fields));
    int64_t count = (int64_t)n->field_count;

    buf_clear(run);
    if (!(flags & FLAG_SAME_FIELDS))
        TRY(blob_number(&n->blob, &count));
    if (count < 0)
        return err_set(ERR_CORRUPT, "a stream's entry of %lld fields", (long long)count);
    for (int64_t i = 0; i < count; i++) {
        if (flags & FLAG_SAME_FIELDS) {
            if (!packed_next(&names))
                return err_set(ERR_CORRUPT, "a stream's entry without its fields");
            packed_write(run, names.entry);
        } else {
            TRY(blob_step(&n->blob));
            packed_write(run, n->blob.entry);
        }
        TRY(blob_step(&n->blob));
        packed_write(run, n->blob.entry);
    }
    *elements = flags & FLAG_SAME_FIELDS ? count + 3 : 2 * count + 4;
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
        return err_set(ERR_CORRUPT, "a stream's entry of another size than it says");
    if (stream_id_compare(id, n->last) <= 0)
        return err_set(ERR_CORRUPT, "a stream's ids do not ascend");
    n->last = id;
    if (flags & FLAG_DELETED) {
        --*deleted;
        return OK;
    }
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
        return err_set(ERR_CORRUPT, "a stream's node with an id of %zu bytes", text.size);
    n->master = stream_id_of_name(text);
    TRY(rdb_get_string(d->in, &d->name, &text));
    TRY(rdb_blob_check(RDB_BLOB_LISTPACK, text, &entries));
    TRY(rdb_blob_open(&n->blob, RDB_BLOB_LISTPACK, text));
    TRY(read_master(n, &live, &deleted));
    while (live + deleted > 0)
        TRY(read_entry(d, n, &live, &deleted));
    if (live != 0 || rdb_blob_next(&n->blob) != ERR_NOT_FOUND)
        return err_set(ERR_CORRUPT, "a stream's node has other entries than it says");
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

static enum err give_pending(struct rdb_decoding *d, unsigned kind, uint64_t count, const struct buf *pending)
{
    for (uint64_t i = 0; i < count; i++) {
        struct stream_name name = {.size = 0};
        struct pending wanted = {0}, *p;

        TRY(get_raw_id(d->in, &wanted.id));
        p = pending->size == 0 ? NULL : bsearch(&wanted, pending->data, pending->size / sizeof *p, sizeof *p, by_id);
        if (p == NULL || p->taken)
            return rdb_bad(d->in, "a pending entry of a consumer that its group does not have");
        p->taken = 1;
        stream_name_id(&name, p->id);
        TRY(rdb_part(d, &(struct value_part){.kind = kind, .name = stream_name_slice(&name), .value = slice_of(&p->row, sizeof p->row)}));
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
    struct slice name;

    TRY(read_name(d, names, &name));
    TRY(rdb_get_u64(d->in, (uint64_t *)&row.seen_ms));
    row.active_ms = row.seen_ms;
    if (version_of(f) > 2)
        TRY(rdb_get_u64(d->in, (uint64_t *)&row.active_ms));
    TRY(rdb_get_length(d->in, &row.pending));
    if (row.pending > *left)
        return rdb_bad(d->in, "a consumer has more pending entries than its group");
    *left -= row.pending;
    TRY(rdb_part(d, &(struct value_part){.kind = STREAM_PART_CONSUMER, .name = name, .value = slice_of(&row, sizeof row)}));
    return give_pending(d, STREAM_PART_PENDING, row.pending, pending);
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
    uint64_t read, left, count;
    struct slice name;

    TRY(read_name(d, &r->names, &name));
    TRY(get_id(d->in, &row.last));
    row.read = stream_position_of(&r->head.head, r->head.count, r->node->first, row.last);
    if (version_of(r->format) > 1) {
        TRY(rdb_get_length(d->in, &read));
        row.read = (int64_t)read;
    }
    TRY(rdb_get_length(d->in, &row.pending));
    TRY(read_pending(d->in, row.pending, &r->pending));
    TRY(rdb_get_length(d->in, &count));
    if (count > UINT32_MAX)
        return rdb_bad(d->in, "a group of too many consumers");
    row.consumers = row.next_consumer = (uint32_t)count;
    TRY(rdb_part(d, &(struct value_part){.kind = STREAM_PART_GROUP, .name = name, .value = slice_of(&row, sizeof row)}));
    rdb_names_clear(&r->consumers);
    left = row.pending;
    for (uint64_t i = 0; i < count; i++)
        TRY(read_consumer(d, r->format, &r->consumers, &r->pending, &left));
    count = 0;
    if (version_of(r->format) > 4)
        TRY(rdb_get_length(d->in, &count));
    if (count != left)
        return rdb_bad(d->in, "a pending entry without a consumer");
    return give_pending(d, STREAM_PART_RELEASED, count, &r->pending);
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

/* ---- Writing ---- */

struct writer {
    const struct rdb_value *v;
    struct rdb_output *out;
    struct value_part part;
    struct buf pack, master; /* master: the first run of the node */
    uint64_t seen, elements, per_node, left; /* left: in the node */
    struct stream_id id, first; /* of the master entry; of the first one */
};

static void add_number(struct writer *w, int64_t number)
{
    char text[NUM_TEXT_MAX];

    rdb_listpack_add(&w->pack, slice_of(text, num_format_i64(text, number)));
    w->elements++;
}

static void add_text(struct writer *w, struct slice text)
{
    rdb_listpack_add(&w->pack, text);
    w->elements++;
}

static int64_t field_count(struct slice run)
{
    struct packed p = packed_begin(run);
    int64_t n = 0;

    while (packed_next(&p))
        n++;
    return n / 2;
}

static bool same_fields(struct slice a, struct slice b)
{
    struct packed p = packed_begin(a), q = packed_begin(b);

    while (packed_next(&p)) {
        if (!packed_next(&q) || !slice_equal(p.entry, q.entry))
            return false;
        (void)packed_next(&p); /* values */
        (void)packed_next(&q);
    }
    return !packed_next(&q);
}

static void begin_node(struct writer *w)
{
    struct stream_name name = {.size = 0};
    struct packed p;

    if (w->seen == 0)
        w->per_node = w->part.value.size > NODE_BYTES ? 1 : NODE_ENTRIES;
    if (w->seen == 0)
        rdb_put_length(w->out, (w->v->count + w->per_node - 1) / w->per_node);
    w->left = w->v->count - w->seen < w->per_node ? w->v->count - w->seen : w->per_node;
    w->id = stream_id_of_name(w->part.name);
    if (w->seen == 0)
        w->first = w->id;
    stream_name_id(&name, w->id);
    rdb_put_string(w->out, stream_name_slice(&name));
    buf_clear(&w->master);
    buf_append_slice(&w->master, w->part.value);
    buf_clear(&w->pack);
    rdb_listpack_begin(&w->pack);
    w->elements = 0;
    add_number(w, (int64_t)w->left);
    add_number(w, 0);
    add_number(w, field_count(w->part.value));
    for (p = packed_begin(w->part.value); packed_next(&p); (void)packed_next(&p))
        add_text(w, p.entry);
    add_number(w, 0);
}

static enum err write_entry(struct writer *w)
{
    struct stream_id id = stream_id_of_name(w->part.name);
    struct slice run = w->part.value;
    struct packed p = packed_begin(run);
    int64_t fields = field_count(run);
    bool same;

    if (w->seen == w->v->count)
        return err_set(ERR_CORRUPT, "a stream has more entries than its record says");
    if (w->left == 0)
        begin_node(w);
    same = same_fields(run, buf_slice(&w->master));
    add_number(w, same ? FLAG_SAME_FIELDS : 0);
    add_number(w, (int64_t)(id.ms - w->id.ms));
    add_number(w, (int64_t)(id.seq - w->id.seq));
    if (!same)
        add_number(w, fields);
    while (packed_next(&p)) {
        if (!same)
            add_text(w, p.entry);
        (void)packed_next(&p);
        add_text(w, p.entry);
    }
    add_number(w, same ? fields + 3 : 2 * fields + 4);
    w->seen++;
    if (--w->left > 0)
        return OK;
    rdb_listpack_end(&w->pack, w->elements);
    rdb_put_string(w->out, buf_slice(&w->pack));
    return rdb_output_flush_some(w->out);
}

static void put_id(struct rdb_output *out, struct stream_id id)
{
    rdb_put_length(out, id.ms);
    rdb_put_length(out, id.seq);
}

static void put_raw_id(struct rdb_output *out, struct slice name)
{
    buf_append(&out->buf, name.data + name.size - 16, 16);
}

static enum err write_head(struct writer *w)
{
    struct stream_part_head head;

    memcpy(&head, w->part.value.data, sizeof head);
    if (w->seen != w->v->count)
        return err_set(ERR_CORRUPT, "a stream has fewer entries than its record says");
    if (w->seen == 0)
        rdb_put_length(w->out, 0); /* nodes */
    rdb_put_length(w->out, head.count);
    put_id(w->out, head.head.last);
    put_id(w->out, w->first);
    put_id(w->out, head.head.deleted);
    rdb_put_length(w->out, head.head.added);
    rdb_put_length(w->out, head.head.groups);
    return OK;
}

static enum err write_group(struct writer *w, uint64_t *pending, uint32_t *consumers)
{
    struct stream_group_row row;

    memcpy(&row, w->part.value.data, sizeof row);
    rdb_put_string(w->out, w->part.name);
    put_id(w->out, row.last);
    rdb_put_length(w->out, (uint64_t)row.read);
    rdb_put_length(w->out, row.pending);
    *pending = row.pending;
    *consumers = row.consumers;
    if (row.pending == 0)
        rdb_put_length(w->out, row.consumers);
    return rdb_output_flush_some(w->out);
}

static enum err write_part(struct writer *w, uint64_t *pending, uint32_t *consumers)
{
    struct stream_consumer_row consumer;
    struct stream_pending_row row;

    switch (w->part.kind) {
    case STREAM_PART_ENTRY: return write_entry(w);
    case STREAM_PART_HEAD: return write_head(w);
    case STREAM_PART_GROUP: return write_group(w, pending, consumers);
    case STREAM_PART_GROUP_PENDING:
        memcpy(&row, w->part.value.data, sizeof row);
        put_raw_id(w->out, w->part.name);
        rdb_put_u64(w->out, (uint64_t)row.delivered_ms);
        rdb_put_length(w->out, row.deliveries);
        if (--*pending == 0)
            rdb_put_length(w->out, *consumers);
        return rdb_output_flush_some(w->out);
    case STREAM_PART_CONSUMER:
        memcpy(&consumer, w->part.value.data, sizeof consumer);
        rdb_put_string(w->out, w->part.name);
        rdb_put_u64(w->out, (uint64_t)consumer.seen_ms);
        rdb_put_length(w->out, consumer.pending);
        return OK;
    case STREAM_PART_PENDING:
        put_raw_id(w->out, w->part.name);
        return rdb_output_flush_some(w->out);
    default: return OK; /* the form of Redis 7.0 has no idempotent producers */
    }
}

enum err rdb_encode_stream(const struct rdb_value *v, const struct rdb_format *f, struct rdb_output *out)
{
    struct writer w = {.v = v, .out = out};
    uint64_t pending = 0;
    uint32_t consumers = 0;
    enum err e;

    (void)f;
    while ((e = v->next(v->context, &w.part)) == OK && (e = write_part(&w, &pending, &consumers)) == OK)
        continue;
    buf_free(&w.pack);
    buf_free(&w.master);
    return rdb_encode_ended(v, e, w.seen);
}
