/*
 * stream_idmp.c - records of idempotent producers as rows (stream_row.h). Each has three: by message, by producer and time, and by time.
 */
#include "engine/type/stream/stream_idmp.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "engine/set/txn/work_budget.h"
#include "engine/type/common/name_set.h"
#include "engine/type/stream/stream_priv.h"

enum { SETTINGS = 0, OF_PRODUCER = 1, BY_TIME = 2 };         /* the second byte of a row's name */
enum { PRODUCER_COUNT = 0, BY_MESSAGE = 1, PRODUCER_ORDER = 2 }; /* the byte after the producer id */
enum {
    ID_BYTES = 16,
    PURGED_MAX = 2, /* expired records that go with each new one: more than come, so that producers which never return are forgotten */
};

/* ---- Names ---- */

static struct stream_name kind_name(uint8_t kind)
{
    return (struct stream_name){.bytes = {STREAM_ROW_IDMP, kind}, .size = kind == SETTINGS ? STREAM_IDMP_SETTINGS_NAME : 2};
}

static struct slice producer_name(struct buf *out, struct slice producer, uint8_t what)
{
    struct stream_name head = kind_name(OF_PRODUCER);

    stream_name_u32(&head, (uint32_t)producer.size);
    buf_clear(out);
    buf_append_slice(out, stream_name_slice(&head));
    buf_append_slice(out, producer);
    buf_append(out, &what, 1);
    return buf_slice(out);
}

static struct slice message_name(struct buf *out, const struct stream_idmp_record *r)
{
    (void)producer_name(out, r->producer, BY_MESSAGE);
    buf_append_slice(out, r->message);
    return buf_slice(out);
}

static struct slice order_name(struct buf *out, const struct stream_idmp_record *r)
{
    struct stream_name id = {.size = 0};

    stream_name_id(&id, r->id);
    (void)producer_name(out, r->producer, PRODUCER_ORDER);
    buf_append_slice(out, stream_name_slice(&id));
    buf_append_slice(out, r->message);
    return buf_slice(out);
}

void stream_idmp_name(const struct stream_idmp_record *r, struct buf *out)
{
    struct stream_name head = kind_name(BY_TIME);

    stream_name_id(&head, r->id);
    stream_name_u32(&head, (uint32_t)r->producer.size);
    buf_clear(out);
    buf_append_slice(out, stream_name_slice(&head));
    buf_append_slice(out, r->producer);
    buf_append_slice(out, r->message);
}

bool stream_idmp_parse(struct slice name, struct stream_idmp_record *out)
{
    const size_t head = 2 + ID_BYTES + sizeof(uint32_t);
    uint32_t size;

    if (name.size < head || name.data[0] != STREAM_ROW_IDMP || name.data[1] != BY_TIME)
        return false;
    memcpy(&size, name.data + head - sizeof size, sizeof size);
    size = __builtin_bswap32(size);
    if (size > name.size - head)
        return false;
    *out = (struct stream_idmp_record){.producer = slice_of(name.data + head, size),
                                       .message = slice_of(name.data + head + size, name.size - head - size),
                                       .id = stream_id_of_name(slice_of(name.data, 2 + ID_BYTES))};
    return true;
}

/* ---- Rows ---- */

static enum err row_get(struct txn *t, struct obj *o, struct slice name, void *out, size_t size)
{
    struct slice value;

    TRY(txn_element_get(t, o, name, &value));
    if (value.size != size)
        return err_set(ERR_CORRUPT, "a stream's row of %zu bytes for an idempotent producer", value.size);
    memcpy(out, value.data, size);
    return OK;
}

/* Copies the name of the first row that begins with the prefix. */
static enum err first_row(struct txn *t, struct obj *o, struct slice prefix, struct buf *name)
{
    struct txn_cursor c;
    enum err e;

    TRY(txn_ordered(t, o, prefix, false, &c));
    txn_ordered_at_queue(&c, prefix.size, false);
    e = txn_cursor_next(&c);
    if (e == OK && (c.name.size < prefix.size || memcmp(c.name.data, prefix.data, prefix.size) != 0))
        e = ERR_NOT_FOUND;
    buf_clear(name);
    if (e == OK)
        buf_append_slice(name, c.name);
    txn_cursor_close(&c);
    return e;
}

enum err stream_idmp_get(struct txn *t, struct obj *o, struct stream_idmp_row *out)
{
    const struct stream_name name = kind_name(SETTINGS);

    return row_get(t, o, stream_name_slice(&name), out, sizeof *out);
}

void stream_idmp_save(struct txn *t, struct obj *o, const struct stream_idmp_row *row)
{
    const struct stream_name name = kind_name(SETTINGS);

    txn_element_put(t, o, stream_name_slice(&name), slice_of(row, sizeof *row));
}

/* Adds or removes the three rows of a record; *count becomes the number of its producer's records. name is scratch space. */
static enum err change(struct txn *t, struct obj *o, const struct stream_idmp_record *r, bool adds, struct buf *name, uint64_t *count)
{
    enum err e = row_get(t, o, producer_name(name, r->producer, PRODUCER_COUNT), count, sizeof *count);

    if (e == ERR_NOT_FOUND && adds)
        *count = 0;
    else if (e != OK)
        return e == ERR_NOT_FOUND ? err_set(ERR_CORRUPT, "a stream has a record of a producer that it does not count") : e;
    *count = adds ? *count + 1 : *count - 1;
    if (*count > 0)
        txn_element_put(t, o, buf_slice(name), slice_of(count, sizeof *count));
    else
        txn_element_delete(t, o, buf_slice(name));
    if (adds) {
        txn_element_put(t, o, message_name(name, r), slice_of(&r->id, sizeof r->id));
        txn_element_put(t, o, order_name(name, r), (struct slice){0});
        stream_idmp_name(r, name);
        txn_element_put(t, o, buf_slice(name), (struct slice){0});
    } else {
        txn_element_delete(t, o, message_name(name, r));
        txn_element_delete(t, o, order_name(name, r));
        stream_idmp_name(r, name);
        txn_element_delete(t, o, buf_slice(name));
    }
    return OK;
}

/* ---- Records ---- */

bool stream_idmp_has_expired(const struct stream_idmp_row *settings, struct stream_id id, uint64_t now_ms)
{
    return id.ms <= now_ms && now_ms - id.ms >= settings->duration_s * UINT64_C(1000);
}

enum err stream_idmp_find(struct txn *t, struct obj *o, const struct stream_idmp_row *settings, struct stream_idmp_record *r)
{
    struct buf name = {0};
    enum err e = row_get(t, o, message_name(&name, r), &r->id, sizeof r->id);

    buf_free(&name);
    return e == OK && !txn_is_replay(t) && stream_idmp_has_expired(settings, r->id, (uint64_t)txn_now(t)) ? ERR_NOT_FOUND : e;
}

struct scratch {
    struct buf name, found;
};

static enum err purge(struct txn *t, struct obj *o, const struct stream_idmp_row *settings, uint64_t now_ms, struct scratch *s)
{
    const struct stream_name prefix = kind_name(BY_TIME);

    for (int i = 0; i < PURGED_MAX; i++) {
        struct stream_idmp_record oldest;
        enum err e = first_row(t, o, stream_name_slice(&prefix), &s->found);
        uint64_t count;

        if (e != OK)
            return e == ERR_NOT_FOUND ? OK : e;
        if (!stream_idmp_parse(buf_slice(&s->found), &oldest))
            return err_set(ERR_CORRUPT, "a stream's record of an idempotent producer is damaged");
        if (!stream_idmp_has_expired(settings, oldest.id, now_ms))
            break;
        TRY(change(t, o, &oldest, false, &s->name, &count));
    }
    return OK;
}

static enum err remove_oldest_of(struct txn *t, struct obj *o, struct slice producer, struct scratch *s)
{
    struct stream_idmp_record oldest = {.producer = producer};
    size_t at = producer_name(&s->name, producer, PRODUCER_ORDER).size + ID_BYTES;
    enum err e = first_row(t, o, buf_slice(&s->name), &s->found);
    uint64_t count;

    if (e == ERR_NOT_FOUND || (e == OK && s->found.size < at))
        return err_set(ERR_CORRUPT, "a stream has fewer records of a producer than it counts");
    TRY(e);
    oldest.id = stream_id_of_name(slice_of(s->found.data, at));
    oldest.message = slice_of(s->found.data + at, s->found.size - at);
    return change(t, o, &oldest, false, &s->name, &count);
}

static enum err put(struct txn *t, struct obj *o, const struct stream_idmp_row *settings, const struct stream_idmp_record *r,
                    struct scratch *s)
{
    struct stream_idmp_record old = *r;
    enum err e = row_get(t, o, message_name(&s->name, r), &old.id, sizeof old.id);
    uint64_t count;

    if (e == OK)
        e = change(t, o, &old, false, &s->name, &count);
    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    TRY(purge(t, o, settings, r->id.ms, s));
    TRY(change(t, o, r, true, &s->name, &count));
    return count > settings->size_max ? remove_oldest_of(t, o, r->producer, s) : OK;
}

enum err stream_idmp_put(struct txn *t, struct obj *o, const struct stream_idmp_row *settings, const struct stream_idmp_record *r)
{
    struct scratch s = {0};
    enum err e = put(t, o, settings, r, &s);

    buf_free(&s.name);
    buf_free(&s.found);
    return e;
}

/* Reads the records that purge may remove, and the counts of their producers. One more is read, because put may replace one first. */
static enum err purge_warm(struct txn *t, struct obj *o, struct buf *name)
{
    const struct stream_name prefix = kind_name(BY_TIME);
    struct stream_idmp_record oldest;
    struct txn_cursor c;
    uint64_t count;
    enum err e = OK;

    TRY(txn_ordered(t, o, stream_name_slice(&prefix), false, &c));
    txn_ordered_at_queue(&c, prefix.size, false);
    for (int i = 0; i <= PURGED_MAX && e == OK && (e = txn_cursor_next(&c)) == OK && stream_idmp_parse(c.name, &oldest); i++)
        e = row_get(t, o, producer_name(name, oldest.producer, PRODUCER_COUNT), &count, sizeof count);
    txn_cursor_close(&c);
    return e == ERR_NOT_FOUND ? OK : e;
}

enum err stream_idmp_warm(struct txn *t, struct obj *o, const struct stream_idmp_row *settings, const struct stream_idmp_record *r)
{
    struct scratch s = {0};
    struct stream_id id;
    uint64_t count = 0;
    enum err e;

    if (txn_in_memory(o))
        return OK;
    e = row_get(t, o, message_name(&s.name, r), &id, sizeof id);
    if (e == OK || e == ERR_NOT_FOUND)
        e = row_get(t, o, producer_name(&s.name, r->producer, PRODUCER_COUNT), &count, sizeof count);
    if (e == OK && count >= settings->size_max)
        e = first_row(t, o, producer_name(&s.name, r->producer, PRODUCER_ORDER), &s.found);
    if (e == OK || e == ERR_NOT_FOUND)
        e = purge_warm(t, o, &s.name);
    buf_free(&s.name);
    buf_free(&s.found);
    return e;
}

enum err stream_idmp_clear(struct txn *t, struct obj *o)
{
    const uint8_t all = STREAM_ROW_IDMP;

    TRY(stream_rows_warm(t, o, slice_of(&all, 1)));
    TRY(stream_rows_remove(t, o, kind_name(OF_PRODUCER)));
    return stream_rows_remove(t, o, kind_name(BY_TIME));
}

enum err stream_idmp_count(struct txn *t, struct obj *o, const struct stream_idmp_row *settings, uint64_t *producers, uint64_t *records)
{
    const struct stream_name prefix = kind_name(BY_TIME);
    struct stream_idmp_record r;
    struct name_set names = {0};
    struct txn_cursor c;
    enum err e;

    *producers = *records = 0;
    TRY(txn_ordered(t, o, stream_name_slice(&prefix), false, &c));
    txn_ordered_at_queue(&c, prefix.size, false);
    while ((e = work_charge(t, WORK_ROW, 1)) == OK && (e = txn_cursor_next(&c)) == OK && stream_idmp_parse(c.name, &r)) {
        if (stream_idmp_has_expired(settings, r.id, (uint64_t)txn_now(t)))
            continue;
        *producers += name_set_add(&names, r.producer);
        ++*records;
    }
    txn_cursor_close(&c);
    name_set_free(&names);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* ---- IDMPAUTO ---- */

/* Each pair is hashed by itself, with the field's length between field and value. Sums and XORs make the order of pairs irrelevant. */
void stream_idmp_auto(const struct slice *words, size_t count, uint8_t out[STREAM_IDMP_AUTO_BYTES])
{
    uint64_t sums[2] = {0}, xors[2] = {0};
    struct buf pair = {0};

    for (size_t i = 0; i + 1 < count; i += 2) {
        uint64_t size = words[i].size;
        XXH128_hash_t hash;

        buf_clear(&pair);
        buf_append_slice(&pair, words[i]);
        buf_append(&pair, &size, sizeof size);
        buf_append_slice(&pair, words[i + 1]);
        hash = XXH3_128bits(pair.data, pair.size);
        sums[0] += hash.low64;
        sums[1] += hash.high64;
        xors[0] ^= hash.low64;
        xors[1] ^= hash.high64;
    }
    buf_free(&pair);
    sums[0] ^= xors[1] << 1 | xors[1] >> 63;
    sums[1] ^= xors[0] << 1 | xors[0] >> 63;
    memcpy(out, sums, sizeof sums);
}
