/*
 * message.c - what this node says.
 *
 * (1) A replica puts its master's slots and config epoch into the header, or peers would correct it forever.
 * (2) Everything goes through send_on. No SEND follows a durable change without a synced PERSIST between them, whether the change is
 *     of this step or, as a claim by a lazy SETSLOT, of an earlier one.
 * (3) No SEND tells of a promise before the driver has been told, by CLUSTER_SYNC, to keep it.
 */
#include "cluster/bus/message.h"

#include "cluster/bus/gossip.h"
#include "cluster/bus/handshake.h"
#include "cluster/failover/ballot.h"
#include "cluster/failover/diagnosis.h"
#include "cluster/failover/manual.h"
#include "cluster/identity/admission.h"
#include "cluster/model/action.h"
#include "cluster/model/announce.h"
#include "cluster/model/node.h"
#include "cluster/ownership/claim.h"
#include "cluster/placement/spread.h"
#include "cluster/region/standby.h"
#include "cluster/sync/sync_driver.h"
#include "cluster/sync/sync_shard.h"

enum { FLAGS_ON_WIRE = 0x3FF };

static bool node_reachable(const struct node *n)
{
    return n->out != NULL && n->out->connected && !node_is(n, NODE_HANDSHAKE | NODE_MYSELF);
}

/* slots NULL: those of this node or its master. */
static void begin(struct cluster *c, struct buf *b, enum codec_type type, unsigned mflags, const uint8_t *slots)
{
    const struct node *me = c->myself;
    const struct node *owner = me->master != NULL ? me->master : me;
    struct codec_header h = {
        .type = (uint16_t)type,
        .port = node_base_port(c, me),
        .second_port = node_second_port(c, me),
        .bus_port = me->bus_port,
        .flags = (me->flags & FLAGS_ON_WIRE) |
                 (me->master != NULL && node_is(me->master, NODE_FAIL) ? CODEC_FLAG_MASTER_FAILED : 0),
        .state = c->ok ? 0 : 1,
        .mflags = (uint8_t)(mflags | (manual_is_paused(c) ? CODEC_MFLAG_PAUSED : 0)),
        .features = cluster_features(c),
        .current_epoch = cluster_epoch_to_send(c),
        .config_epoch = owner->config_epoch,
        .offset = cluster_my_offset(c),
        .slots = slots != NULL ? slots : owner->slots,
        .generation = c->generation,
    };

    memcpy(h.region, me->region, sizeof h.region);
    memcpy(h.sender, me->id, sizeof h.sender);
    if (me->master != NULL)
        memcpy(h.master, me->master->id, sizeof h.master);
    memcpy(h.ip, c->config.announce_ip, sizeof h.ip);
    codec_write_header(b, &h);
}

/* The finished message, copied to where it lives until the next step. */
static struct slice end(struct cluster *c, struct buf *b, unsigned gossip_count, unsigned extension_count)
{
    struct slice bytes;

    codec_finish(b, (uint16_t)gossip_count, (uint16_t)extension_count);
    bytes = action_copy(c, buf_slice(b));
    buf_free(b);
    return bytes;
}

/* `bytes` must come from action_take or action_copy. */
static void send_on(struct cluster *c, const struct link *l, enum codec_type type, struct slice bytes)
{
    struct cluster_action *a;

    c->persist_sync |= c->persist_owed;
    action_persist(c, false);
    if (c->sync->view_due)
        sync_driver_say(c);
    a = action_add(c, CLUSTER_SEND);
    a->link = l->id;
    a->bytes = bytes;
    c->bus->sent[codec_counter(type)]++;
}

static void broadcast(struct cluster *c, enum codec_type type, struct slice bytes)
{
    for (size_t i = 0; i < c->node_count; i++)
        if (node_reachable(c->nodes[i]))
            send_on(c, c->nodes[i]->out, type, bytes);
}

static unsigned write_placement(const struct cluster *c, const struct node *to, struct buf *b)
{
    const struct codec_placement placement = spread_note(c);
    const struct codec_elections elections = {ballot_abandoned_epoch(c, to), c->failover->lost_first, c->failover->lost_last};

    codec_write_extension_placement(b, &placement);
    if (elections.abandoned == 0 && elections.lost_first == 0)
        return 1;
    codec_write_extension_elections(b, &elections);
    return 2;
}

static unsigned write_extensions(struct cluster *c, const struct link *l, struct buf *b, const uint8_t *open)
{
    const struct node *me = c->myself;
    unsigned count = 1;

    if (me->hostname[0] != '\0') {
        codec_write_extension_text(b, CODEC_EXT_HOSTNAME, me->hostname);
        count++;
    }
    if (me->nodename[0] != '\0') {
        codec_write_extension_text(b, CODEC_EXT_NODENAME, me->nodename);
        count++;
    }
    if (l->node != NULL && node_share(c, l->node, CODEC_FEATURE_HEALTH)) {
        const struct health_note note = diagnosis_note_for(c, l->node);

        codec_write_extension_health(b, &note);
        count++;
    }
    if (l->node != NULL && node_share(c, l->node, CODEC_FEATURE_PLACEMENT))
        count += write_placement(c, l->node, b);
    if (open != NULL) {
        codec_write_extension_claim(b, me->claim_basis, open);
        count++;
    }
    if (c->failover->lost_since != 0 && l->from_cairn) { /* only an answer is evidence, and Redis would log each one */
        codec_write_extension_lost_since(b, c->failover->lost_since);
        count++;
    }
    count += announce_write(announce_of(me), l->takes_ipv4 || (l->node != NULL && l->node->takes_ipv4), b);
    if (l->identity.is_capable)
        count += standby_write_name(c, b);
    count += admission_write(c, l, b);
    if (l->node != NULL || c->generation == 0) /* the nodes of a removed region stay together, and can become a separate cluster */
        count += handshake_write_forgotten(c, b);
    codec_write_extension_shard_id(b, me->shard_id);
    return count;
}

static void send_ping(struct cluster *c, struct link *l, enum codec_type type, unsigned mflags)
{
    bool extends = l->extensions || (l->node != NULL && l->node->extensions);
    uint8_t open[SLOT_BYTES], sure[SLOT_BYTES];
    bool claims = node_is_master(c->myself) && claim_slots(c, open, sure), unsaid;
    struct buf b = {0};
    unsigned gossip_count, extension_count = 0;

    if (!l->connected)
        return;
    /* An open claim goes with its basis, or, to a node of which nothing is known yet, not at all. */
    unsaid = claims && !extends && l->pongs == 0;
    if (sync_seeks_witnesses(c) || l->seeks_witnesses)
        mflags |= CODEC_MFLAG_WITNESS;
    begin(c, &b, type, CODEC_MFLAG_EXTENSIONS | mflags, unsaid ? sure : NULL);
    gossip_count = gossip_write(c, &b);
    if (extends)
        extension_count = write_extensions(c, l, &b, claims ? open : NULL);
    if (type != CODEC_PONG && !link_is_inbound(l)) {
        l->unanswered++;
        l->pings++;
        if (unsaid)
            l->claim_mark = l->pings;
    }
    if (type == CODEC_PING && l->node != NULL && l->node->out == l) {
        if (l->node->ping_sent == 0)
            l->node->ping_sent = c->now;
        if (l->asked == 0)
            l->asked = c->now;
    }
    send_on(c, l, type, end(c, &b, gossip_count, extension_count));
}

void message_send_ping(struct cluster *c, struct link *l, enum codec_type type)
{
    send_ping(c, l, type, 0);
}

void message_repeat_meet(struct cluster *c, struct link *l)
{
    send_ping(c, l, CODEC_MEET, CODEC_MFLAG_REPEAT);
}

void message_answer_claim(struct cluster *c, struct link *l, bool agreed)
{
    send_ping(c, l, CODEC_PONG, agreed ? 0 : CODEC_MFLAG_REFUSED);
}

void message_broadcast_pong(struct cluster *c)
{
    for (size_t i = 0; i < c->node_count; i++)
        if (node_reachable(c->nodes[i]))
            message_send_ping(c, c->nodes[i]->out, CODEC_PONG);
}

void message_ping_masters(struct cluster *c)
{
    for (size_t i = 0; i < c->node_count; i++)
        if (node_reachable(c->nodes[i]) && node_is_voter(c->nodes[i]) && !(cluster_is_large(c) && node_is_silent(c, c->nodes[i])))
            message_send_ping(c, c->nodes[i]->out, CODEC_PING);
}

void message_pong_replicas(struct cluster *c, const struct node *master)
{
    for (size_t i = 1; i < c->node_count; i++)
        if (node_reachable(c->nodes[i]) && c->nodes[i]->master == master)
            message_send_ping(c, c->nodes[i]->out, CODEC_PONG);
}

void message_broadcast_fail(struct cluster *c, const struct node *failing)
{
    struct buf b = {0};

    begin(c, &b, CODEC_FAIL, 0, NULL);
    codec_write_fail(&b, failing->id);
    broadcast(c, CODEC_FAIL, end(c, &b, 0, 0));
}

void message_broadcast_suspect(struct cluster *c, const struct node *late)
{
    struct buf b = {0};
    struct slice bytes;

    begin(c, &b, CODEC_SUSPECT, 0, NULL);
    codec_write_fail(&b, late->id);
    bytes = end(c, &b, 0, 0);
    for (size_t i = 1; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];

        if (n != late && node_reachable(n) && node_is_voter(n) && node_share(c, n, CODEC_FEATURE_SUSPECT))
            send_on(c, n->out, CODEC_SUSPECT, bytes);
    }
}

/* A slow link between the regions must not queue without limit. The answer to a PING confirms everything that was sent before it. */
static void publish_across(struct cluster *c, struct link *l, enum codec_type type, struct slice message)
{
    if (l->pongs >= l->window.ping)
        l->window.bytes_before = 0;
    if (l->window.bytes_before + l->window.bytes_after >= MESSAGE_WINDOW_BYTES && l->window.bytes_before > 0)
        return;
    send_on(c, l, type, message);
    l->window.bytes_after += message.size;
    if (l->window.bytes_before == 0 && l->window.bytes_after >= MESSAGE_WINDOW_BYTES / 8) {
        message_send_ping(c, l, CODEC_PING);
        l->window = (struct link_window){.ping = l->pings, .bytes_before = l->window.bytes_after};
    }
}

void message_publish(struct cluster *c, struct slice channel, struct slice bytes, bool sharded)
{
    enum codec_type type = sharded ? CODEC_PUBLISH_SHARD : CODEC_PUBLISH;
    struct codec_publish body = {channel, bytes};
    struct buf b = {0};
    struct slice message;

    if (channel.size + bytes.size > CLUSTER_MESSAGE_MAX - CODEC_HEADER_SIZE - 8)
        return;
    begin(c, &b, type, 0, NULL);
    codec_write_publish(&b, &body);
    message = end(c, &b, 0, 0);
    for (size_t i = 0; i < c->node_count; i++) {
        struct node *n = c->nodes[i];

        if (n->out == NULL || node_is(n, NODE_HANDSHAKE) || (sharded && !node_same_shard(n, c->myself)))
            continue;
        if (n->out->connected && node_is_standby(n) != node_is_standby(c->myself))
            publish_across(c, n->out, type, message);
        else if (n->out->connected)
            send_on(c, n->out, type, message);
        else if (n->out->published.size + message.size <= MESSAGE_KEPT_BYTES_MAX)
            buf_append_slice(&n->out->published, message);
    }
}

void message_send_published(struct cluster *c, struct link *l)
{
    for (size_t at = 0, size = 0; at < l->published.size; at += size) {
        struct slice rest = slice_of(l->published.data + at, l->published.size - at);
        struct codec_header h;

        check(cluster_frame(rest, &size) == OK);
        codec_read_header(rest, &h);
        send_on(c, l, (enum codec_type)h.type, action_copy(c, slice_of(rest.data, size)));
    }
    buf_free(&l->published);
}

void message_send_slots(struct cluster *c, struct node *to, const struct node *subject, const uint8_t *slots)
{
    struct codec_update body = {.config_epoch = subject->config_epoch, .slots = slots};
    struct buf b = {0};

    if (!node_reachable(to))
        return;
    memcpy(body.id, subject->id, sizeof body.id);
    begin(c, &b, CODEC_UPDATE, 0, NULL);
    codec_write_update(&b, &body);
    send_on(c, to->out, CODEC_UPDATE, end(c, &b, 0, 0));
}

void message_send_update(struct cluster *c, struct node *to, const struct node *subject)
{
    uint8_t claimed[SLOT_BYTES];

    if (subject->open_count > 0) /* it yields to what we do not know: it speaks for itself (claim.h) */
        return;
    for (size_t i = 0; i < SLOT_BYTES; i++) /* a mark belongs to the owner, so no other node's bit is cut */
        claimed[i] = (uint8_t)(subject->slots[i] & ~c->unclaimed[i]);
    message_send_slots(c, to, subject, claimed);
}

void message_send_vote(struct cluster *c, struct node *to, const uint8_t *ballots)
{
    struct buf b = {0};

    if (!node_reachable(to))
        return;
    begin(c, &b, CODEC_AUTH_ACK, ballots != NULL ? CODEC_MFLAG_BALLOTS : 0, ballots);
    send_on(c, to->out, CODEC_AUTH_ACK, end(c, &b, 0, 0));
}

void message_send_denial(struct cluster *c, struct node *to, uint64_t epoch)
{
    struct buf b = {0};

    if (!node_reachable(to))
        return;
    begin(c, &b, CODEC_AUTH_DENIED, 0, NULL);
    codec_write_denial(&b, epoch);
    send_on(c, to->out, CODEC_AUTH_DENIED, end(c, &b, 0, 0));
}

void message_send_sync(struct cluster *c, const struct link *l, enum codec_type type, const struct codec_sync *body)
{
    struct buf b = {0};

    if (!l->connected)
        return;
    begin(c, &b, type, 0, NULL);
    codec_write_sync(&b, body);
    send_on(c, l, type, end(c, &b, 0, 0));
}

bool message_send_region(struct cluster *c, const struct link *l, unsigned kind, struct slice bytes)
{
    struct buf b = {0};

    if (l == NULL || !l->connected)
        return false;
    begin(c, &b, CODEC_REGION, 0, NULL);
    codec_write_region(&b, &(struct codec_region){kind, bytes});
    send_on(c, l, CODEC_REGION, end(c, &b, 0, 0));
    return true;
}

void message_send_hello(struct cluster *c, link_t link, enum codec_type type, struct slice hello)
{
    struct buf b = {0};

    begin(c, &b, type, CODEC_MFLAG_EXTENSIONS, NULL);
    codec_write_extension_bytes(&b, CODEC_EXT_GROUP, hello);
    send_on(c, &(struct link){.id = link}, type, end(c, &b, 0, 1));
}

void message_send_identity(struct cluster *c, link_t link, enum codec_type type, const struct identity_note *note)
{
    struct buf b = {0};

    begin(c, &b, type, CODEC_MFLAG_EXTENSIONS, NULL);
    identity_note_write(note, &b);
    send_on(c, &(struct link){.id = link}, type, end(c, &b, 0, 1));
}

bool message_send_plain(struct cluster *c, struct node *to, enum codec_type type, unsigned mflags)
{
    struct buf b = {0};

    if (!node_reachable(to))
        return false;
    begin(c, &b, type, mflags, NULL);
    send_on(c, to->out, type, end(c, &b, 0, 0));
    return true;
}
