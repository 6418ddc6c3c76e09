/*
 * hello.c - the layout of a hello. Integers are big endian, and a text is a 16-bit length followed by that many bytes.
 *
 *  offset size                         offset size
 *       0    8 run                         98    2 kind
 *       8    8 version                    100    4 databases
 *      16    8 copy id                    104    8 proxy, TLS proxy, Sentinel and TLS Sentinel ports
 *      24    8 digest of the list         112   64 digests of 32 settings
 *      32    8 consent                    176    2 listed port
 *      40   56 digests of 7 node ids      178    2 bus port
 *      96    2 flags                      180      three texts: host, group name, record
 *
 * With HELLO_LONG_LIST, the digests of 7 more node ids follow. With HELLO_EXPECTS_STANDBY, the name of that region comes last.
 */
#include "cluster/group/hello.h"

#include "cluster/model/codec.h"

static void put(struct buf *out, uint64_t value, size_t size)
{
    while (size-- > 0)
        buf_append_byte(out, (uint8_t)(value >> 8 * size));
}

static void put_text(struct buf *out, struct slice text)
{
    put(out, text.size, 2);
    buf_append_slice(out, text);
}

void hello_write(const struct hello *h, struct buf *out)
{
    struct buf record = {0};

    put(out, h->run, 8);
    put(out, h->version, 8);
    put(out, h->copy, 8);
    put(out, h->list, 8);
    put(out, h->consent, 8);
    for (unsigned i = 0; i < GROUP_NODES_MAX; i++)
        put(out, h->listed[i], 8);
    put(out, h->flags, 2);
    put(out, h->kind, 2);
    put(out, h->server.databases, 4);
    put(out, h->server.proxy_port, 2);
    put(out, h->server.tls_proxy_port, 2);
    put(out, h->server.sentinel_port, 2);
    put(out, h->server.tls_sentinel_port, 2);
    for (unsigned i = 0; i < GROUP_SETTINGS; i++)
        put(out, h->server.settings[i], 2);
    put(out, h->address.port, 2);
    put(out, h->address.bus_port, 2);
    put_text(out, slice_str(h->address.host));
    put_text(out, slice_str(h->name));
    if (h->record.term != 0)
        sync_record_print(&h->record, &record);
    put_text(out, buf_slice(&record));
    buf_free(&record);
    for (unsigned i = GROUP_NODES_MAX; i < GROUP_LIST_MAX && (h->flags & HELLO_LONG_LIST) != 0; i++)
        put(out, h->listed[i], 8);
    if ((h->flags & HELLO_EXPECTS_STANDBY) != 0)
        put_text(out, slice_str(h->standby));
}

/* After a failure, everything reads as empty. */
struct reader {
    struct slice rest;
    bool failed;
};

static struct slice take(struct reader *r, size_t size)
{
    struct slice part = slice_of(r->rest.data, size);

    r->failed |= size > r->rest.size;
    if (r->failed)
        return slice_str("");
    r->rest = slice_of(r->rest.data + size, r->rest.size - size);
    return part;
}

static uint64_t get(struct reader *r, size_t size)
{
    struct slice bytes = take(r, size);
    uint64_t value = 0;

    for (size_t i = 0; i < bytes.size; i++)
        value = value << 8 | bytes.data[i];
    return value;
}

static uint16_t get16(struct reader *r)
{
    return (uint16_t)get(r, 2);
}

/* These texts appear in the log and in INFO, so they must not have control characters. `out` is all zero. */
static void get_text(struct reader *r, char *out, size_t capacity)
{
    struct slice text = take(r, get16(r));

    r->failed |= text.size >= capacity;
    for (size_t i = 0; i < text.size && !r->failed; i++) {
        out[i] = (char)text.data[i];
        r->failed = text.data[i] < ' ' || text.data[i] == 0x7F;
    }
}

bool hello_read(struct slice bytes, struct hello *out)
{
    struct reader r = {.rest = bytes};
    struct hello h = {0};
    struct slice record;
    unsigned kind;

    h.run = get(&r, 8);
    h.version = get(&r, 8);
    h.copy = get(&r, 8);
    h.list = get(&r, 8);
    h.consent = get(&r, 8);
    for (unsigned i = 0; i < GROUP_NODES_MAX; i++)
        h.listed[i] = get(&r, 8);
    h.flags = get16(&r);
    kind = get16(&r);
    h.server.databases = (uint32_t)get(&r, 4);
    h.server.proxy_port = get16(&r);
    h.server.tls_proxy_port = get16(&r);
    h.server.sentinel_port = get16(&r);
    h.server.tls_sentinel_port = get16(&r);
    for (unsigned i = 0; i < GROUP_SETTINGS; i++)
        h.server.settings[i] = get16(&r);
    h.address.port = get16(&r);
    h.address.bus_port = get16(&r);
    get_text(&r, h.address.host, sizeof h.address.host);
    get_text(&r, h.name, sizeof h.name);
    record = take(&r, get16(&r));
    for (unsigned i = GROUP_NODES_MAX; i < GROUP_LIST_MAX && (h.flags & HELLO_LONG_LIST) != 0; i++)
        h.listed[i] = get(&r, 8);
    if ((h.flags & HELLO_EXPECTS_STANDBY) != 0)
        get_text(&r, h.standby, sizeof h.standby);
    r.failed |= !codec_region_valid(h.standby);
    if (r.failed || kind > GROUP_KIND_WITNESS || (h.address.host[0] != '\0' && !group_host_valid(h.address.host)))
        return false;
    if (kind == GROUP_KIND_NEW ? record.size > 0 : !sync_record_parse(record, &h.record) || h.record.mark != SYNC_ON)
        return false;
    h.kind = (enum group_kind)kind;
    *out = h;
    return true;
}
