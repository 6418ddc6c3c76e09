/*
 * rdb_stream_encode.c - writes a stream in version 2 of its layout (rdb_stream.h), which Redis 7.0 and everything later reads.
 *
 * One node is in memory at a time. The number of nodes comes first, so it includes spare nodes for those that long entries end
 * early. The last entries get a node each until the number is reached.
 */
#include "base/log.h"
#include "engine/type/common/packed.h"
#include "engine/type/stream/stream_group.h"
#include "engine/type/stream/stream_part.h"
#include "persistence/rdb/rdb_blob.h"
#include "persistence/rdb/rdb_format.h"
#include "persistence/rdb/rdb_stream.h"

#include <stdatomic.h>

enum { NODE_ENTRIES = 100, NODE_BYTES = 4096, NODE_BYTES_MAX = 8 << 20 };

struct writer {
    const struct rdb_value *v;
    struct rdb_output *out;
    struct value_part part;
    struct buf pack, master; /* master: the first run of the node */
    uint64_t seen, per_node, nodes_left;
    uint64_t entries, elements, bytes; /* of the node */
    size_t entries_at;                 /* the byte of `pack` that holds its number of entries */
    bool has_two_forms;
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
    w->has_two_forms |= rdb_listpack_has_two_forms(text.size);
    if (rdb_listpack_has_two_forms(text.size) && rdb_dialect_is_older(w->v->dialect))
        rdb_listpack_make_older(&w->pack);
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

static void begin_nodes(struct writer *w)
{
    w->per_node = w->part.value.size > NODE_BYTES ? 1 : NODE_ENTRIES;
    w->nodes_left = (w->v->count + w->per_node - 1) / w->per_node + w->v->entry_bytes / NODE_BYTES_MAX;
    if (w->nodes_left > w->v->count)
        w->nodes_left = w->v->count;
    w->first = stream_id_of_name(w->part.name);
    rdb_put_length(w->out, w->nodes_left);
}

static bool node_is_complete(const struct writer *w)
{
    uint64_t left = w->v->count - w->seen;

    return w->entries == w->per_node || left == w->nodes_left || (w->bytes >= NODE_BYTES_MAX && left <= w->nodes_left * w->per_node);
}

static void begin_node(struct writer *w)
{
    struct stream_name name = {.size = 0};
    struct packed p;

    if (w->seen == 0)
        begin_nodes(w);
    w->nodes_left--;
    w->id = stream_id_of_name(w->part.name);
    stream_name_id(&name, w->id);
    rdb_put_string(w->out, stream_name_slice(&name));
    buf_clear(&w->master);
    buf_append_slice(&w->master, w->part.value);
    buf_clear(&w->pack);
    rdb_listpack_begin(&w->pack);
    w->elements = w->bytes = 0;
    w->entries_at = w->pack.size;
    add_number(w, 0);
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
    if (w->entries == 0)
        begin_node(w);
    same = same_fields(run, buf_slice(&w->master));
    add_number(w, same ? RDB_ENTRY_SAME_FIELDS : 0);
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
    w->bytes += run.size;
    w->pack.data[w->entries_at] = (uint8_t)++w->entries;
    if (w->pack.size >= UINT32_MAX)
        return err_set(ERR_INVALID, "a stream has entries that are too long for the RDB format");
    if (!node_is_complete(w))
        return OK;
    w->entries = 0;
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

static void warn_of_two_forms(void)
{
    static atomic_bool warned;

    if (!atomic_exchange(&warned, true))
        log_event(LOG_WARNING, "rdb_stream_needs_format: a stream was written that Redis up to 8.6 and Valkey up to 9.0 misread. For "
                               "those versions, set rdb-format to redis-8.6 or valkey-9.0");
}

static enum err write_head(struct writer *w)
{
    struct stream_part_head head;

    memcpy(&head, w->part.value.data, sizeof head);
    if (w->seen != w->v->count)
        return err_set(ERR_CORRUPT, "a stream has fewer entries than its record says");
    if (w->has_two_forms && !rdb_dialect_is_older(w->v->dialect))
        warn_of_two_forms();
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
