/*
 * codec.c - the layout of bus messages.
 *
 *  offset size                                      offset size
 *       0    4 "RCmb"                                 2128   40 master's id, zero bytes for a master
 *       4    4 total length                           2168   46 announced ip, zero padded
 *       8    2 version, 1                             2214    2 number of extensions
 *      10    2 base port                              2216   30 generation (4) and region (26, zero padded)
 *      12    2 type                                   2246    2 second client port
 *      14    2 number of gossip entries               2248    2 bus port
 *      16    8 current epoch                          2250    2 flags
 *      24    8 config epoch                           2252    1 cluster state
 *      32    8 replication offset                     2253    2 message flags
 *      40   40 sender's id                            2255    1 features
 *      80 2048 slots, least significant bit first     2256      body
 *
 * (1) No read happens before codec_check has shown that it is inside the message.
 * (2) Texts come out terminated and harmless: an id is an id, a name holds no separator of nodes.conf.
 */
#include "cluster/model/codec.h"

#include "base/check.h"
#include "cluster/model/announce.h"

#include <string.h>

enum {
    AT_LENGTH = 4,
    AT_VERSION = 8,
    AT_PORT = 10,
    AT_TYPE = 12,
    AT_COUNT = 14,
    AT_CURRENT_EPOCH = 16,
    AT_CONFIG_EPOCH = 24,
    AT_OFFSET = 32,
    AT_SENDER = 40,
    AT_SLOTS = 80,
    AT_MASTER = 2128,
    AT_IP = 2168,
    AT_EXTENSIONS = 2214,
    AT_GENERATION = 2216,
    AT_REGION = 2220,
    AT_SECOND_PORT = 2246,
    AT_BUS_PORT = 2248,
    AT_FLAGS = 2250,
    AT_STATE = 2252,
    AT_MFLAGS = 2253,
    AT_FEATURES = 2255,
    VERSION = 1,
    FRAME_SIZE = 8,
    UPDATE_SIZE = 8 + CLUSTER_ID_SIZE + CODEC_SLOTS_SIZE,
    MODULE_HEAD_SIZE = 8 + 4 + 1,
    EXT_HEAD_SIZE = 8,
    SYNC_AT_TERM = 8, /* the body of the three SYNC messages: request, term, verdict, length of the record's text, text */
    SYNC_AT_VERDICT = 16,
    SYNC_AT_LENGTH = 20,
    SYNC_HEAD_SIZE = 24,
    REGION_AT_LENGTH = 4, /* the body of REGION: kind, length, bytes */
    REGION_HEAD_SIZE = 8,
};

static_assert(AT_MFLAGS + 3 == CODEC_HEADER_SIZE, "header layout");
static_assert(AT_SLOTS + CODEC_SLOTS_SIZE == AT_MASTER, "header layout");
static_assert(AT_REGION + CLUSTER_REGION_SIZE - 1 == AT_SECOND_PORT, "header layout");

/* ---- Integers and texts ---- */

static uint16_t get16(const uint8_t *p)
{
    return (uint16_t)(p[0] << 8 | p[1]);
}

static uint32_t get32(const uint8_t *p)
{
    return (uint32_t)get16(p) << 16 | get16(p + 2);
}

static uint64_t get64(const uint8_t *p)
{
    return (uint64_t)get32(p) << 32 | get32(p + 4);
}

static void put16(uint8_t *p, uint16_t v)
{
    p[0] = (uint8_t)(v >> 8);
    p[1] = (uint8_t)v;
}

static void put32(uint8_t *p, uint32_t v)
{
    put16(p, (uint16_t)(v >> 16));
    put16(p + 2, (uint16_t)v);
}

static void put64(uint8_t *p, uint64_t v)
{
    put32(p, (uint32_t)(v >> 32));
    put32(p + 4, (uint32_t)v);
}

static void get_id(const uint8_t *p, char out[CLUSTER_ID_SIZE + 1])
{
    memcpy(out, p, CLUSTER_ID_SIZE);
    out[CLUSTER_ID_SIZE] = '\0';
}

static void get_ip(const uint8_t *p, char out[CLUSTER_IP_SIZE])
{
    memcpy(out, p, CLUSTER_IP_SIZE);
    out[CLUSTER_IP_SIZE - 1] = '\0';
    if (!codec_ip_valid(out))
        out[0] = '\0';
}

/* Redis reserves these bytes and may use them one day, so they are read only from a sender that shows Cairn's features. */
static void get_region(const uint8_t *header, struct codec_header *out)
{
    out->generation = get32(header + AT_GENERATION);
    memcpy(out->region, header + AT_REGION, CLUSTER_REGION_SIZE - 1);
    out->region[CLUSTER_REGION_SIZE - 1] = '\0';
    if (header[AT_FEATURES] == 0 || out->generation > CODEC_GENERATION_MAX || !codec_region_valid(out->region)) {
        out->generation = 0;
        out->region[0] = '\0';
    }
}

static void put_padded(uint8_t *p, const char *text, size_t size)
{
    size_t n = strnlen(text, size);

    memcpy(p, text, n);
    memset(p + n, 0, size - n);
}

static bool char_in(char c, const char *set)
{
    return c != '\0' && strchr(set, c) != NULL;
}

static bool is_alnum(char c)
{
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

bool codec_id_valid(const char *id)
{
    for (size_t i = 0; i < CLUSTER_ID_SIZE; i++)
        if (((unsigned)(id[i] - '0') < 10) + ((unsigned)(id[i] - 'a') < 26) == 0) /* no branch on digit or letter, which is a toss-up */
            return false;
    return id[CLUSTER_ID_SIZE] == '\0';
}

bool codec_ip_valid(const char *ip)
{
    if (*ip == '\0')
        return false;
    for (; *ip != '\0'; ip++)
        if (!is_alnum(*ip) && !char_in(*ip, ".:-_%"))
            return false;
    return true;
}

bool codec_hostname_valid(const char *name)
{
    for (; *name != '\0'; name++)
        if (!is_alnum(*name) && *name != '-' && *name != '.')
            return false;
    return true;
}

bool codec_region_valid(const char *name)
{
    for (size_t i = 0; name[i] != '\0'; i++)
        if (i == CLUSTER_REGION_SIZE - 1 || (!is_alnum(name[i]) && !char_in(name[i], "-_.")))
            return false;
    return true;
}

bool codec_nodename_valid(const char *name)
{
    for (; *name != '\0'; name++)
        if (*name <= ' ' || *name > '~' || char_in(*name, "!#$%&()*+:;<>?@[]^{|}~,='\"\\"))
            return false;
    return true;
}

/* ---- Frames and checks ---- */

enum err cluster_frame(struct slice bytes, size_t *size)
{
    uint32_t total;

    if (bytes.size < FRAME_SIZE)
        return ERR_AGAIN;
    total = get32(bytes.data + AT_LENGTH);
    if (memcmp(bytes.data, "RCmb", 4) != 0 || total < CODEC_HEADER_SIZE || total > CLUSTER_MESSAGE_MAX)
        return ERR_PROTOCOL;
    if (bytes.size < total)
        return ERR_AGAIN;
    *size = total;
    return OK;
}

/* The size of `count` extensions that start at `at`, or 0 if one of them does not fit. */
static bool extensions_fit(struct slice m, size_t at, unsigned count, size_t *end)
{
    for (unsigned i = 0; i < count; i++) {
        uint32_t size;

        if (m.size - at < EXT_HEAD_SIZE)
            return false;
        size = get32(m.data + at);
        if (size < EXT_HEAD_SIZE || size % 8 != 0 || size > m.size - at)
            return false;
        at += size;
    }
    *end = at;
    return true;
}

static enum err check_ping(struct slice m)
{
    size_t at = CODEC_HEADER_SIZE + (size_t)get16(m.data + AT_COUNT) * CODEC_GOSSIP_SIZE;

    if (at > m.size)
        return ERR_PROTOCOL;
    if ((m.data[AT_MFLAGS] & CODEC_MFLAG_EXTENSIONS) != 0 &&
        !extensions_fit(m, at, get16(m.data + AT_EXTENSIONS), &at))
        return ERR_PROTOCOL;
    return at == m.size ? OK : ERR_PROTOCOL;
}

static enum err check_body(struct slice m, uint64_t head, const size_t *lengths_at, unsigned lengths)
{
    uint64_t need = CODEC_HEADER_SIZE + head;

    if (m.size < need)
        return ERR_PROTOCOL;
    for (unsigned i = 0; i < lengths; i++)
        need += get32(m.data + CODEC_HEADER_SIZE + lengths_at[i]);
    return need == m.size ? OK : ERR_PROTOCOL;
}

enum err codec_check(struct slice m)
{
    char sender[CLUSTER_ID_SIZE + 1];

    if (m.size < CODEC_HEADER_SIZE || get32(m.data + AT_LENGTH) != m.size || get16(m.data + AT_VERSION) != VERSION)
        return ERR_PROTOCOL;
    get_id(m.data + AT_SENDER, sender);
    if (!codec_id_valid(sender) || get64(m.data + AT_CURRENT_EPOCH) > CODEC_EPOCH_MAX ||
        get64(m.data + AT_CONFIG_EPOCH) > CODEC_EPOCH_MAX)
        return ERR_PROTOCOL;
    switch (get16(m.data + AT_TYPE)) {
    case CODEC_PING:
    case CODEC_PONG:
    case CODEC_MEET:
        return check_ping(m);
    case CODEC_FAIL:
    case CODEC_SUSPECT:
        return check_body(m, CLUSTER_ID_SIZE, NULL, 0);
    case CODEC_PUBLISH:
    case CODEC_PUBLISH_SHARD:
        return check_body(m, 8, (const size_t[]){0, 4}, 2);
    case CODEC_AUTH_REQUEST:
    case CODEC_AUTH_ACK:
    case CODEC_MFSTART:
        return check_body(m, 0, NULL, 0);
    case CODEC_AUTH_DENIED:
        return check_body(m, 8, NULL, 0);
    case CODEC_UPDATE:
        return check_body(m, UPDATE_SIZE, NULL, 0);
    case CODEC_MODULE:
        return check_body(m, MODULE_HEAD_SIZE, (const size_t[]){8}, 1);
    case CODEC_SYNC_ASK:
    case CODEC_SYNC_STORE:
    case CODEC_SYNC_ANSWER:
        return check_body(m, SYNC_HEAD_SIZE, (const size_t[]){SYNC_AT_LENGTH}, 1);
    case CODEC_REGION:
        return check_body(m, REGION_HEAD_SIZE, (const size_t[]){REGION_AT_LENGTH}, 1);
    default:
        return ERR_NOT_FOUND;
    }
}

enum { DISGUISE_BIT = 0x40 }; /* in the first byte of the type. On the wire: never change */

void codec_toggle_disguise(uint8_t *message, size_t size)
{
    if (size < AT_SENDER + CLUSTER_ID_SIZE)
        return;
    message[AT_TYPE] ^= DISGUISE_BIT;
    for (uint8_t *first = message + AT_SENDER, *last = first + CLUSTER_ID_SIZE - 1; first < last; first++, last--) {
        const uint8_t digit = *first;

        *first = *last;
        *last = digit;
    }
}

/* ---- Reading ---- */

void codec_read_header(struct slice m, struct codec_header *out)
{
    const uint8_t *p = m.data;

    out->type = get16(p + AT_TYPE);
    out->count = get16(p + AT_COUNT);
    out->extensions = get16(p + AT_EXTENSIONS);
    out->port = get16(p + AT_PORT);
    out->second_port = get16(p + AT_SECOND_PORT);
    out->bus_port = get16(p + AT_BUS_PORT);
    out->flags = get16(p + AT_FLAGS);
    out->state = p[AT_STATE];
    out->mflags = p[AT_MFLAGS];
    out->features = p[AT_FEATURES];
    out->current_epoch = get64(p + AT_CURRENT_EPOCH);
    out->config_epoch = get64(p + AT_CONFIG_EPOCH);
    out->offset = get64(p + AT_OFFSET);
    get_id(p + AT_SENDER, out->sender);
    get_id(p + AT_MASTER, out->master);
    get_ip(p + AT_IP, out->ip);
    out->slots = p + AT_SLOTS;
    get_region(p, out);
}

bool codec_read_gossip(struct slice m, unsigned at, struct codec_gossip *out)
{
    const uint8_t *p = m.data + CODEC_HEADER_SIZE + (size_t)at * CODEC_GOSSIP_SIZE;

    get_id(p, out->id);
    out->ping_sent_s = get32(p + 40);
    out->pong_received_s = get32(p + 44);
    get_ip(p + 48, out->ip);
    out->port = get16(p + 94);
    out->bus_port = get16(p + 96);
    out->flags = get16(p + 98);
    out->second_port = get16(p + 100);
    return codec_id_valid(out->id);
}

static void read_name(struct slice body, bool (*valid)(const char *), char out[CLUSTER_NAME_SIZE])
{
    size_t n = strnlen((const char *)body.data, body.size);

    if (n >= CLUSTER_NAME_SIZE)
        return;
    memcpy(out, body.data, n);
    out[n] = '\0';
    if (!valid(out))
        out[0] = '\0';
}

struct extension {
    uint16_t type;
    struct slice body;
};

/* Of a checked message: how many it has, and where the first one is. */
static unsigned count_extensions(struct slice m, size_t *at)
{
    *at = CODEC_HEADER_SIZE + (size_t)get16(m.data + AT_COUNT) * CODEC_GOSSIP_SIZE;
    return m.data[AT_MFLAGS] & CODEC_MFLAG_EXTENSIONS ? get16(m.data + AT_EXTENSIONS) : 0;
}

static struct extension next_extension(struct slice m, size_t *at)
{
    uint32_t size = get32(m.data + *at);
    struct extension e = {get16(m.data + *at + 4), slice_of(m.data + *at + EXT_HEAD_SIZE, size - EXT_HEAD_SIZE)};

    *at += size;
    return e;
}

static bool is_forgotten(const struct extension *e)
{
    return e->type == CODEC_EXT_FORGOTTEN && e->body.size >= CLUSTER_ID_SIZE + 8;
}

/* A health note is causes, flags, penalty causes and zero (u16 each), and then penalty, started, sent, accepted, check, checked (u64). */
enum { HEALTH_TIMES_AT = 8, HEALTH_TIMES = 6, HEALTH_SIZE = HEALTH_TIMES_AT + 8 * HEALTH_TIMES };

/* Leaves *out untouched if the note is too short, or has a time that could overflow in a sum. */
static void read_health(struct slice body, struct health_note *out)
{
    struct health_note note;
    msec_t *const times[HEALTH_TIMES] = {&note.penalty_ms, &note.started, &note.sent, &note.accepted, &note.check, &note.checked};

    if (body.size < HEALTH_SIZE)
        return;
    note = (struct health_note){.causes = get16(body.data), .flags = get16(body.data + 2), .penalty_causes = get16(body.data + 4)};
    for (size_t i = 0; i < HEALTH_TIMES; i++) {
        uint64_t time = get64(body.data + HEALTH_TIMES_AT + 8 * i);

        if (time > INT64_MAX / 4)
            return;
        *times[i] = (msec_t)time;
    }
    *out = note;
}

void codec_read_extensions(struct slice m, struct codec_extensions *out)
{
    size_t at;
    unsigned count = count_extensions(m, &at);

    *out = (struct codec_extensions){0};
    for (unsigned i = 0; i < count; i++) {
        struct extension e = next_extension(m, &at);

        switch (e.type) {
        case CODEC_EXT_HOSTNAME:
            read_name(e.body, codec_hostname_valid, out->hostname);
            break;
        case CODEC_EXT_NODENAME:
            read_name(e.body, codec_nodename_valid, out->nodename);
            break;
        case CODEC_EXT_FORGOTTEN:
            out->forgotten += is_forgotten(&e);
            break;
        case CODEC_EXT_SHARD_ID:
            if (e.body.size < CLUSTER_ID_SIZE)
                break;
            get_id(e.body.data, out->shard_id);
            out->has_shard_id = codec_id_valid(out->shard_id);
            break;
        case CODEC_EXT_GROUP:
            out->hello = e.body;
            break;
        case CODEC_EXT_STANDBY:
            read_name(e.body, codec_region_valid, out->standby_region);
            break;
        case CODEC_EXT_IDENTITY:
            out->identity = e.body;
            break;
        case CODEC_EXT_LEAPS:
            out->leaps = e.body;
            break;
        case CODEC_EXT_CLUSTER:
            out->cluster = e.body;
            break;
        case CODEC_EXT_CLAIM:
            if (e.body.size < 8 + CODEC_SLOTS_SIZE || get64(e.body.data) > CODEC_EPOCH_MAX)
                break;
            out->claim_basis = get64(e.body.data);
            out->claimed = e.body.data + 8;
            break;
        case CODEC_EXT_HEALTH:
            read_health(e.body, &out->health);
            break;
        case CODEC_EXT_PLACEMENT:
            out->has_placement = e.body.size >= 8;
            if (out->has_placement)
                out->placement = (struct codec_placement){.flags = get32(e.body.data), .pause_ms = get32(e.body.data + 4)};
            if (e.body.size >= 32)
                out->placement.repair = (struct codec_repair){get64(e.body.data + 8), get64(e.body.data + 16), get32(e.body.data + 24)};
            break;
        case CODEC_EXT_ELECTIONS:
            if (e.body.size >= 24)
                out->elections = (struct codec_elections){get64(e.body.data), get64(e.body.data + 8), get64(e.body.data + 16)};
            break;
        case CODEC_EXT_LOST_SINCE:
            if (e.body.size >= 8)
                out->lost_since = get64(e.body.data);
            break;
        default: /* types of later versions are skipped */
            announce_read(e.type, e.body, &out->announce);
            out->has_secret |= e.type == CODEC_EXT_CLIENT_IPV4 && out->announce.address.ipv4[0] == '\0';
            break;
        }
    }
}

bool codec_read_forgotten(struct slice m, unsigned wanted, struct codec_forgotten *out)
{
    size_t at;
    unsigned count = count_extensions(m, &at), seen = 0;

    for (unsigned i = 0; i < count; i++) {
        struct extension e = next_extension(m, &at);

        if (!is_forgotten(&e) || seen++ != wanted)
            continue;
        get_id(e.body.data, out->id);
        out->ttl_s = get64(e.body.data + CLUSTER_ID_SIZE);
        return codec_id_valid(out->id);
    }
    return false;
}

bool codec_read_fail(struct slice m, char id[CLUSTER_ID_SIZE + 1])
{
    get_id(m.data + CODEC_HEADER_SIZE, id);
    return codec_id_valid(id);
}

bool codec_read_update(struct slice m, struct codec_update *out)
{
    const uint8_t *p = m.data + CODEC_HEADER_SIZE;

    out->config_epoch = get64(p);
    get_id(p + 8, out->id);
    out->slots = p + 8 + CLUSTER_ID_SIZE;
    return codec_id_valid(out->id) && out->config_epoch <= CODEC_EPOCH_MAX;
}

uint64_t codec_read_denial(struct slice m)
{
    return get64(m.data + CODEC_HEADER_SIZE);
}

void codec_read_publish(struct slice m, struct codec_publish *out)
{
    const uint8_t *p = m.data + CODEC_HEADER_SIZE;

    out->channel = slice_of(p + 8, get32(p));
    out->message = slice_of(p + 8 + out->channel.size, get32(p + 4));
}

void codec_read_region(struct slice m, struct codec_region *out)
{
    const uint8_t *p = m.data + CODEC_HEADER_SIZE;

    *out = (struct codec_region){get32(p), slice_of(p + REGION_HEAD_SIZE, get32(p + REGION_AT_LENGTH))};
}

bool codec_read_sync(struct slice m, struct codec_sync *out)
{
    const uint8_t *p = m.data + CODEC_HEADER_SIZE;
    struct slice text = slice_of(p + SYNC_HEAD_SIZE, get32(p + SYNC_AT_LENGTH));
    uint32_t verdict = get32(p + SYNC_AT_VERDICT);

    if (verdict > CODEC_VERDICT_ADOPTED)
        return false;
    *out = (struct codec_sync){.request = get64(p), .term = get64(p + SYNC_AT_TERM), .verdict = (enum codec_verdict)verdict};
    return out->term <= SYNC_TERM_MAX && (text.size == 0 || sync_record_parse(text, &out->record));
}

/* ---- Writing ---- */

static uint8_t *append_zeros(struct buf *b, size_t size)
{
    uint8_t *p = buf_reserve(b, size);

    memset(p, 0, size);
    b->size += size;
    return p;
}

void codec_write_header(struct buf *b, const struct codec_header *h)
{
    uint8_t *p = append_zeros(b, CODEC_HEADER_SIZE);

    memcpy(p, "RCmb", 4);
    put16(p + AT_VERSION, VERSION);
    put16(p + AT_PORT, h->port);
    put16(p + AT_TYPE, h->type);
    put64(p + AT_CURRENT_EPOCH, h->current_epoch);
    put64(p + AT_CONFIG_EPOCH, h->config_epoch);
    put64(p + AT_OFFSET, h->offset);
    memcpy(p + AT_SENDER, h->sender, CLUSTER_ID_SIZE);
    memcpy(p + AT_SLOTS, h->slots, CODEC_SLOTS_SIZE);
    put_padded(p + AT_MASTER, h->master, CLUSTER_ID_SIZE);
    put_padded(p + AT_IP, h->ip, CLUSTER_IP_SIZE);
    put32(p + AT_GENERATION, (uint32_t)h->generation);
    put_padded(p + AT_REGION, h->region, CLUSTER_REGION_SIZE - 1);
    put16(p + AT_SECOND_PORT, h->second_port);
    put16(p + AT_BUS_PORT, h->bus_port);
    put16(p + AT_FLAGS, h->flags);
    p[AT_STATE] = h->state;
    p[AT_MFLAGS] = h->mflags;
    p[AT_FEATURES] = h->features;
}

void codec_write_gossip(struct buf *b, const struct codec_gossip *g)
{
    uint8_t *p = append_zeros(b, CODEC_GOSSIP_SIZE);

    memcpy(p, g->id, CLUSTER_ID_SIZE);
    put32(p + 40, g->ping_sent_s);
    put32(p + 44, g->pong_received_s);
    put_padded(p + 48, g->ip, CLUSTER_IP_SIZE);
    put16(p + 94, g->port);
    put16(p + 96, g->bus_port);
    put16(p + 98, g->flags);
    put16(p + 100, g->second_port);
}

static uint8_t *append_extension(struct buf *b, uint16_t type, size_t body)
{
    size_t size = EXT_HEAD_SIZE + (body + 7) / 8 * 8;
    uint8_t *p = append_zeros(b, size);

    put32(p, (uint32_t)size);
    put16(p + 4, type);
    return p + EXT_HEAD_SIZE;
}

void codec_write_extension_text(struct buf *b, uint16_t type, const char *text)
{
    size_t size = strlen(text) + 1;

    memcpy(append_extension(b, type, size), text, size);
}

void codec_write_extension_bytes(struct buf *b, uint16_t type, struct slice bytes)
{
    memcpy(append_extension(b, type, bytes.size), bytes.data, bytes.size);
}

void codec_write_extension_port(struct buf *b, uint16_t type, uint16_t port)
{
    put16(append_extension(b, type, 2), port);
}

void codec_write_extension_shard_id(struct buf *b, const char *id)
{
    memcpy(append_extension(b, CODEC_EXT_SHARD_ID, CLUSTER_ID_SIZE), id, CLUSTER_ID_SIZE);
}

void codec_write_extension_placement(struct buf *b, const struct codec_placement *note)
{
    const bool has_repair = note->repair.pause_version != 0 || note->repair.hold_version != 0;
    uint8_t *p = append_extension(b, CODEC_EXT_PLACEMENT, has_repair ? 32 : 8);

    put32(p, note->flags);
    put32(p + 4, note->pause_ms);
    if (!has_repair)
        return;
    put64(p + 8, note->repair.pause_version);
    put64(p + 16, note->repair.hold_version);
    put32(p + 24, note->repair.hold_left_ms);
}

void codec_write_extension_elections(struct buf *b, const struct codec_elections *note)
{
    uint8_t *p = append_extension(b, CODEC_EXT_ELECTIONS, 24);

    put64(p, note->abandoned);
    put64(p + 8, note->lost_first);
    put64(p + 16, note->lost_last);
}

/* u64 basis, slots */
void codec_write_extension_claim(struct buf *b, uint64_t basis, const uint8_t *slots)
{
    uint8_t *p = append_extension(b, CODEC_EXT_CLAIM, 8 + CODEC_SLOTS_SIZE);

    put64(p, basis);
    memcpy(p + 8, slots, CODEC_SLOTS_SIZE);
}

void codec_write_extension_health(struct buf *b, const struct health_note *note)
{
    const msec_t times[HEALTH_TIMES] = {note->penalty_ms, note->started, note->sent, note->accepted, note->check, note->checked};
    uint8_t *p = append_extension(b, CODEC_EXT_HEALTH, HEALTH_SIZE);

    put16(p, note->causes);
    put16(p + 2, note->flags);
    put16(p + 4, note->penalty_causes);
    put16(p + 6, 0);
    for (size_t i = 0; i < HEALTH_TIMES; i++)
        put64(p + HEALTH_TIMES_AT + 8 * i, (uint64_t)times[i]);
}

void codec_write_extension_lost_since(struct buf *b, uint64_t epoch)
{
    put64(append_extension(b, CODEC_EXT_LOST_SINCE, 8), epoch);
}

void codec_write_extension_forgotten(struct buf *b, const struct codec_forgotten *f)
{
    uint8_t *p = append_extension(b, CODEC_EXT_FORGOTTEN, CLUSTER_ID_SIZE + 8);

    memcpy(p, f->id, CLUSTER_ID_SIZE);
    put64(p + CLUSTER_ID_SIZE, f->ttl_s);
}

void codec_write_fail(struct buf *b, const char *id)
{
    buf_append(b, id, CLUSTER_ID_SIZE);
}

void codec_write_denial(struct buf *b, uint64_t epoch)
{
    put64(append_zeros(b, 8), epoch);
}

void codec_write_update(struct buf *b, const struct codec_update *u)
{
    uint8_t *p = append_zeros(b, UPDATE_SIZE);

    put64(p, u->config_epoch);
    memcpy(p + 8, u->id, CLUSTER_ID_SIZE);
    memcpy(p + 8 + CLUSTER_ID_SIZE, u->slots, CODEC_SLOTS_SIZE);
}

void codec_write_publish(struct buf *b, const struct codec_publish *p)
{
    uint8_t *lengths = append_zeros(b, 8);

    put32(lengths, (uint32_t)p->channel.size);
    put32(lengths + 4, (uint32_t)p->message.size);
    buf_append_slice(b, p->channel);
    buf_append_slice(b, p->message);
}

void codec_write_sync(struct buf *b, const struct codec_sync *s)
{
    size_t start = b->size;
    uint8_t *p = append_zeros(b, SYNC_HEAD_SIZE);

    put64(p, s->request);
    put64(p + SYNC_AT_TERM, s->term);
    put32(p + SYNC_AT_VERDICT, s->verdict);
    if (s->record.term != 0)
        sync_record_print(&s->record, b);
    put32(b->data + start + SYNC_AT_LENGTH, (uint32_t)(b->size - start - SYNC_HEAD_SIZE));
}

void codec_write_region(struct buf *b, const struct codec_region *r)
{
    uint8_t *p = append_zeros(b, REGION_HEAD_SIZE);

    put32(p, r->kind);
    put32(p + REGION_AT_LENGTH, (uint32_t)r->bytes.size);
    buf_append_slice(b, r->bytes);
}

void codec_finish(struct buf *b, uint16_t gossip_count, uint16_t extension_count)
{
    check(b->size >= CODEC_HEADER_SIZE && b->size <= CLUSTER_MESSAGE_MAX);
    put32(b->data + AT_LENGTH, (uint32_t)b->size);
    put16(b->data + AT_COUNT, gossip_count);
    put16(b->data + AT_EXTENSIONS, extension_count);
}

static void swap16(uint8_t *a, uint8_t *b)
{
    const uint16_t first = get16(a);

    put16(a, get16(b));
    put16(b, first);
}

static void swap_ports(uint8_t *message, size_t size)
{
    if (codec_check(slice_of(message, size)) != OK)
        return;
    swap16(message + AT_PORT, message + AT_SECOND_PORT);
    for (size_t i = 0; get16(message + AT_TYPE) <= CODEC_MEET && i < get16(message + AT_COUNT); i++) {
        uint8_t *entry = message + CODEC_HEADER_SIZE + i * CODEC_GOSSIP_SIZE;

        swap16(entry + 94, entry + 100);
    }
}

void codec_swap_ports(uint8_t *message, size_t size)
{
    const bool is_disguised = size > AT_TYPE && (message[AT_TYPE] & DISGUISE_BIT) != 0;

    if (is_disguised)
        codec_toggle_disguise(message, size);
    swap_ports(message, size);
    if (is_disguised)
        codec_toggle_disguise(message, size);
}

const char *codec_counter_name(unsigned counter)
{
    static const char *const names[] = {"ping",     "pong",   "meet",    "fail",   "publish",     "auth-req",
                                        "auth-ack", "update", "mfstart", "module", "publishshard",
                                        [CODEC_AUTH_DENIED] = "auth-denied", [CODEC_SUSPECT] = "suspect",
                                        [CODEC_SYNC_COUNTER] = "sync-ask", "sync-store", "sync-answer", "region"};

    static_assert(sizeof names / sizeof names[0] == CODEC_COUNTERS, "a name for each type");
    return counter < CODEC_COUNTERS && names[counter] != NULL ? names[counter] : "unknown";
}
