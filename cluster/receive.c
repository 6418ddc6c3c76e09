/*
 * receive.c - what a message does (docs/internals/cluster.md, M).
 *
 * (1) Nothing is used before codec_check said OK.
 * (2) Any step here may close the link or remove a node; so the link is looked up again by its id after such a step.
 * (3) Only the admitted process of a known sender changes anything, apart from MEET, which starts a handshake, and an
 *     activation that members have made.
 * (4) A node of another generation is answered like a stranger. Only its region, its address and its REGION messages are read.
 */
#include "cluster/bus/gossip.h"
#include "cluster/bus/handshake.h"
#include "cluster/bus/link.h"
#include "cluster/bus/message.h"
#include "cluster/bus/pace.h"
#include "cluster/failover/ballot.h"
#include "cluster/failover/diagnosis.h"
#include "cluster/failover/election.h"
#include "cluster/failover/failure.h"
#include "cluster/failover/manual.h"
#include "cluster/failover/reelection.h"
#include "cluster/failover/stepdown.h"
#include "cluster/failover/vote.h"
#include "cluster/group/group_step.h"
#include "cluster/identity/admission.h"
#include "cluster/identity/cluster_identity.h"
#include "cluster/identity/unknown_node.h"
#include "cluster/identity/witness_recovery.h"
#include "cluster/model/action.h"
#include "cluster/model/announce.h"
#include "cluster/model/codec.h"
#include "cluster/model/node.h"
#include "cluster/model/slots.h"
#include "cluster/ownership/claim.h"
#include "cluster/ownership/departure.h"
#include "cluster/ownership/epoch.h"
#include "cluster/ownership/missed_claim.h"
#include "cluster/ownership/update.h"
#include "cluster/placement/spread.h"
#include "cluster/region/adoption.h"
#include "cluster/region/region_step.h"
#include "cluster/region/removal.h"
#include "cluster/region/standby.h"
#include "cluster/step_priv.h"
#include "cluster/sync/round.h"
#include "cluster/sync/sync_region.h"
#include "cluster/sync/sync_role.h"
#include "cluster/sync/sync_shard.h"
#include "cluster/sync/witness.h"

enum { STRANGER_TICKS = 10 };

struct incoming {
    link_t link;
    struct slice bytes;
    struct codec_header h;
    struct node *sender; /* NULL: not known, or still in handshake; never myself */
    struct codec_extensions ext; /* of a PING, PONG or MEET; borrows */
    struct identity_note identity;
    struct open_claim open;      /* of a master's; borrows */
    enum trust trust;
};

/* ---- Any type ---- */

static bool is_ping_like(unsigned type)
{
    return type == CODEC_PING || type == CODEC_PONG || type == CODEC_MEET;
}

static void apply_header(struct cluster *c, struct incoming *in)
{
    struct node *n = in->sender;

    region_on_header(c, n, &in->h);
    n->data_received = c->now;
    n->repl_offset = in->h.offset;
    n->features = in->h.features;
    n->master_failed = (in->h.flags & CODEC_FLAG_MASTER_FAILED) != 0;
    sync_note_capable(c, n, n->sync.capable || (in->h.mflags & CODEC_MFLAG_WITNESS) != 0);
    manual_on_hint(c, n, &in->h);
    if (in->h.current_epoch > n->seen_epoch)
        n->seen_epoch = in->h.current_epoch;
    epoch_hear(c, in->h.current_epoch);
    if (in->h.master[0] != '\0') /* a replica's header carries its master's epoch, which the master tells by itself */
        return;
    /* An epoch is taken only with its slots. Otherwise an UPDATE from here would take back slots that the master has given away. */
    if (is_ping_like(in->h.type) && in->h.config_epoch > n->config_epoch)
        node_set_config_epoch(c, n, in->h.config_epoch);
    epoch_hear(c, in->h.config_epoch);
}

/* The sender tells of another master's claim. */
static void apply_update(struct cluster *c, const struct codec_update *u)
{
    struct node *n = node_find(c, u->id);

    if (n == NULL || n == c->myself || node_is(n, NODE_HANDSHAKE) || sync_role_rejects_update(c, n, u))
        return;
    missed_claim_on_update(c, n, u);
    /* A rival's claim may have been put off when its epoch was first heard (sync_role_resist). */
    if (n->config_epoch > u->config_epoch || (n->config_epoch == u->config_epoch && !sync_role_is_rival(c, n)))
        return;
    node_make_master(c, n);
    node_set_config_epoch(c, n, u->config_epoch);
    epoch_hear(c, u->config_epoch);
    update_claim(c, n, u->config_epoch, NULL, u->slots);
}

/* ---- PING, PONG, MEET ---- */

/* Any node answers a stranger. One that has forgotten this master would not tell it of its successor, so that answer is no lease (L1). */
static bool renews_lease(const struct cluster *c, const struct identity_note *note)
{
    return !node_is_voter(c->myself) || note->run == 0 || identity_knows_me(c, note);
}

static void apply_pong(struct cluster *c, struct incoming *in)
{
    struct link *l = link_find(c, in->link);
    struct node *n;

    if (in->h.type != CODEC_PONG || l == NULL || link_is_inbound(l) || l->node != in->sender)
        return;
    n = in->sender;
    manual_on_pong(c, l, &in->h);
    sync_note_capable(c, n, (in->h.mflags & CODEC_MFLAG_WITNESS) != 0);
    if (l->asked != 0)
        n->sync.pinged_at = l->asked;
    l->pongs++;
    if (l->unanswered > 0)
        l->unanswered--;
    n->pong_received = n->answered = c->now;
    n->ping_sent = 0;
    if (l->asked > n->heard_us && renews_lease(c, &in->identity))
        n->heard_us = l->asked;
    ballot_on_pong(c, n, &in->h, in->ext.lost_since, l->asked);
    l->asked = 0;
    failure_on_pong(c, n);
    claim_on_pong(c, n, l, &in->h);
    c->state_due |= !c->ok && c->generation > 1; /* the masters of an activation serve as soon as they have heard each other */
}

/*
 * What comes behind later news (on the other link): a master's claim from before it took a greater epoch, which lacks what it has claimed
 * since; what a replica said before it won its election. Either would give slots back to whoever claims them next. Of the latter,
 * its master's epoch is an old one, and no later election is known to it; a real change of role is said again.
 */
static bool is_late(const struct cluster *c, const struct incoming *in)
{
    const struct node *n = in->sender;

    if (in->h.master[0] == '\0')
        return node_is_master(n) && in->h.config_epoch < n->config_epoch;
    return node_is_voter(n) && in->h.config_epoch < n->config_epoch &&
           in->h.current_epoch <= n->config_epoch && c->now - n->master_since < 2 * c->config.node_timeout_ms;
}

static void apply_role(struct cluster *c, struct incoming *in)
{
    struct node *n = in->sender, *master;

    node_set_flags(c, n, in->h.flags & NODE_NOFAILOVER, NODE_NOFAILOVER & ~in->h.flags);
    if (in->h.master[0] == '\0') {
        node_make_master(c, n);
        return;
    }
    master = node_find(c, in->h.master);
    if (master == n || (master != NULL && node_is(master, NODE_HANDSHAKE)))
        master = NULL;
    if (master != NULL && !node_is_hidden(c, n) && sync_role_names_successor(c, n, master, &in->h)) {
        struct codec_update u = {.config_epoch = in->h.config_epoch, .slots = in->h.slots};

        memcpy(u.id, master->id, sizeof u.id);
        apply_update(c, &u);
    }
    if (!node_is(n, NODE_REPLICA) || (master != NULL && n->master != master))
        node_make_replica(c, n, master);
}

static void apply_slots(struct cluster *c, struct incoming *in)
{
    static const uint8_t none[SLOT_BYTES]; /* what a replica claims is its master's */
    struct node *n = in->sender, *claimant = node_is_master(n) ? n : n->master;

    if (!node_is_master(n) && !node_is_standby(n) && in->ext.has_shard_id)
        sync_role_on_replica(c, n, &in->h);
    if (claimant == NULL)
        return;
    if (node_is_master(n)) {
        update_claim(c, n, in->h.config_epoch, &in->open, in->h.slots);
        claim_on_header(c, n, &in->h, &in->open);
        departure_on_header(c, n, &in->open, in->h.slots);
        update_follow_heir(c, n, &in->open, in->h.slots);
    }
    missed_claim_on_header(c, n, &in->h);
    update_heard(c, n, node_is_master(n) ? in->h.slots : none);
    update_correct_sender(c, n, claimant, in->h.config_epoch, &in->open, in->h.slots);
}

static void forget(struct cluster *c, const struct node *sender, const struct codec_forgotten *entry)
{
    struct node *n = node_find(c, entry->id);
    msec_t ttl = entry->ttl_s > BLACKLIST_TTL_MS / 1000 ? BLACKLIST_TTL_MS : (msec_t)entry->ttl_s * 1000;
    const msec_t asked_at = c->now + ttl - BLACKLIST_TTL_MS;

    if (n == NULL || n == c->myself || n == sender || n == c->myself->master || node_is(n, NODE_HANDSHAKE))
        return;
    if (n->was_banned && asked_at <= n->joined) /* the MEET is newer than that request */
        return;
    if (!removal_add_relayed(c, n, asked_at))
        return;
    action_log(c, LOG_NOTICE, "Forgot node %.40s at the request of node %.40s", n->id, sender->id);
    handshake_forget(c, n->id, ttl);
    handshake_remove_node(c, n);
    cluster_changed_durable(c); /* from now on, CLUSTER FORGET of that node replies OK at once */
}

static void apply_forgotten(struct cluster *c, const struct incoming *in)
{
    struct codec_forgotten entry;

    for (unsigned i = 0; i < in->ext.forgotten; i++)
        if (codec_read_forgotten(in->bytes, i, &entry))
            forget(c, in->sender, &entry);
}

/* In front of its claim: what a claim does to keys depends on the shard (update.c, rule 4). */
static void apply_shard(struct cluster *c, struct incoming *in)
{
    struct node *n = in->sender;
    bool was_ours = node_same_shard(n, c->myself);

    if (!in->ext.has_shard_id) {
        if (n->master != NULL)
            node_set_shard_id(c, n, n->master->shard_id);
        return;
    }
    if (node_is_voter(n) && slots_are_none(in->h.slots)) /* it may have been reset, and the slots that it has here stay in their shard */
        return;
    node_set_shard_id(c, n, in->ext.shard_id);
    if (c->myself->master == n)
        node_set_shard_id(c, c->myself, in->ext.shard_id);
    if (!was_ours)
        update_joined_shard(c, n);
}

/* In a group the record says who owns the slots, and the list where the nodes are. */
static void apply_in_group(struct cluster *c, struct incoming *in)
{
    if (!node_is_voter(in->sender))
        apply_role(c, in);
    diagnosis_on_note(c, in->sender, &in->ext.health);
    gossip_read(c, in->sender, &in->h, in->bytes, in->trust == TRUST_ALL);
    if (in->h.extensions > 0)
        announce_set(c, in->sender, &in->ext.announce);
}

static void receive_ping(struct cluster *c, struct incoming *in)
{
    struct link *l = link_find(c, in->link);

    apply_pong(c, in);
    if (in->ext.has_placement)
        spread_on_note(c, in->sender, &in->ext.placement);
    if (cluster_is_group(c)) {
        apply_in_group(c, in);
        return;
    }
    if (in->h.type == CODEC_PING)
        handshake_update_address(c, in->sender, l, &in->h);
    ballot_on_role(c, in->sender, &in->h);
    ballot_on_note(c, in->sender, &in->ext.elections);
    reelection_on_doubt(c, in->ext.elections.abandoned);
    if (!is_late(c, in)) {
        bool was_voter = node_is_voter(in->sender);

        apply_role(c, in);
        apply_shard(c, in);
        apply_slots(c, in);
        if (!was_voter && node_is_voter(in->sender))
            pace_on_new_voter(c, in->sender);
    }
    diagnosis_on_note(c, in->sender, &in->ext.health);
    epoch_resolve_collision(c, in->sender);
    gossip_read(c, in->sender, &in->h, in->bytes, in->trust == TRUST_ALL);
    standby_learn_name(c, in->ext.standby_region);
    /* After a restart Cairn sends no extensions until it has heard this node. Its name must outlive that: it may be needed to find it. */
    if (in->h.extensions > 0 || in->h.features == 0) {
        node_set_names(c, in->sender, in->ext.hostname, in->ext.nodename);
        announce_set(c, in->sender, &in->ext.announce);
    }
    apply_forgotten(c, in);
}

/* ---- Other types ---- */

static void receive_fail(struct cluster *c, struct incoming *in)
{
    char id[CLUSTER_ID_SIZE + 1];
    struct node *n;

    if (!codec_read_fail(in->bytes, id) || (n = node_find(c, id)) == NULL)
        return;
    if (in->h.type == CODEC_SUSPECT)
        pace_on_suspect(c, n);
    else
        failure_on_fail(c, n, in->sender);
}

static void receive_update(struct cluster *c, struct incoming *in)
{
    struct codec_update u;

    if (codec_read_update(in->bytes, &u))
        apply_update(c, &u);
}

static void receive_publish(struct cluster *c, struct incoming *in)
{
    struct codec_publish p;
    struct cluster_action *a;

    codec_read_publish(in->bytes, &p);
    a = action_add(c, CLUSTER_DELIVER);
    a->channel = p.channel;
    a->bytes = p.message;
    a->sharded = in->h.type == CODEC_PUBLISH_SHARD;
    a->offset = in->sender != NULL && in->sender == c->myself->master ? in->h.offset : 0;
}

static void receive_sync(struct cluster *c, struct incoming *in)
{
    struct link *l = link_find(c, in->link);
    struct codec_sync body;

    if (l == NULL || !codec_read_sync(in->bytes, &body))
        return;
    /* A node that has joined a removed region has that record before it has the generation, so its messages still get here. */
    if (cluster_is_group(c) && sync_region_is_ahead(c, &body.record) && !adoption_trusts_record(c, in->h.sender, &body.record))
        return;
    if (cluster_is_group(c) && group_ignores_sync(c, in->sender, l, &body))
        return;
    if (in->h.type != CODEC_SYNC_ANSWER) {
        witness_on_request(c, in->sender, l, &in->h, &body);
        return;
    }
    round_on_answer(c, in->sender, &in->h, &body);
    witness_recovery_on_record(c, &body);
}

static void receive_region(struct cluster *c, struct incoming *in)
{
    struct codec_region body;

    codec_read_region(in->bytes, &body);
    region_on_message(c, in->sender, link_find(c, in->link), &in->h, &body);
}

/* A standby node has no say in the failures, elections and slots of the active region. */
static bool is_overruled(const struct cluster *c, const struct incoming *in)
{
    unsigned type = in->h.type;

    if (!node_is_hidden(c, in->sender) || region_has_bug(c, REGION_BUG_STANDBY_STANDS))
        return false;
    return type == CODEC_FAIL || type == CODEC_SUSPECT || type == CODEC_UPDATE || type == CODEC_AUTH_REQUEST || type == CODEC_MFSTART;
}

static void dispatch(struct cluster *c, struct incoming *in)
{
    switch (in->h.type) {
    case CODEC_PING:
    case CODEC_PONG:
    case CODEC_MEET:
        receive_ping(c, in);
        return;
    default:
        break;
    }
    if (is_overruled(c, in))
        return;
    switch (in->h.type) {
    case CODEC_FAIL:
    case CODEC_SUSPECT:
        receive_fail(c, in);
        break;
    case CODEC_PUBLISH:
    case CODEC_PUBLISH_SHARD:
        receive_publish(c, in);
        break;
    case CODEC_UPDATE:
        receive_update(c, in);
        break;
    case CODEC_AUTH_REQUEST:
        election_on_rival(c, in->sender, &in->h);
        vote_on_request(c, in->sender, &in->h);
        break;
    case CODEC_AUTH_DENIED:
        election_on_denial(c, in->sender, codec_read_denial(in->bytes));
        break;
    case CODEC_MFSTART:
        if (in->sender == c->myself->master)
            stepdown_on_request(c, &in->h);
        else
            manual_on_start(c, in->sender);
        break;
    case CODEC_AUTH_ACK:
        election_on_ack(c, in->sender, &in->h);
        reelection_on_ack(c, in->sender, &in->h);
        break;
    case CODEC_SYNC_ASK:
    case CODEC_SYNC_STORE:
    case CODEC_SYNC_ANSWER:
        receive_sync(c, in);
        break;
    case CODEC_REGION:
        receive_region(c, in);
        break;
    default: /* MODULE: nothing to do */
        break;
    }
}

/* ---- The frame around it ---- */

static struct node *known_sender(struct cluster *c, const char *id)
{
    struct node *n = node_find(c, id);

    return n == NULL || n == c->myself || node_is(n, NODE_HANDSHAKE) ? NULL : n;
}

/* Only now: the answer says that the claim is durable here, or that it is refused. */
static void answer_claim(struct cluster *c, const struct incoming *in)
{
    struct link *l = link_find(c, in->link);
    const struct node *n = known_sender(c, in->h.sender);

    if (l != NULL && link_is_inbound(l) && n != NULL)
        message_answer_claim(c, l, claim_agreed(c, n, &in->open));
}

/* Rule 4. A PONG is counted, because answers are matched to PINGs by their order, but it renews no lease. */
static void receive_other_generation(struct cluster *c, struct link *l, struct incoming *in)
{
    if (!link_is_inbound(l) && is_ping_like(in->h.type)) {
        if (!handshake_on_reply(c, l, &in->h))
            return;
        in->sender = known_sender(c, in->h.sender);
        l->pongs++;
        l->unanswered -= l->unanswered > 0;
    } else if (in->h.type == CODEC_PING || in->h.type == CODEC_MEET) {
        handshake_on_ping(c, l, &in->h, node_find(c, in->h.sender) != NULL);
        if (in->sender != NULL && !cluster_is_group(c))
            handshake_update_address(c, in->sender, l, &in->h);
        message_send_ping(c, l, CODEC_PONG);
    }
    if (in->sender != NULL)
        region_on_header(c, in->sender, &in->h);
    if (in->h.type == CODEC_REGION)
        receive_region(c, in);
}

/* It follows the PONG, by which a new node comes to know this one. Redis would log a message of an unknown type. */
static void offer_activation(struct cluster *c, const struct incoming *in)
{
    if (in->h.generation < c->generation && in->h.features != 0 && is_ping_like(in->h.type))
        adoption_offer(c, link_find(c, in->link));
}

static void note_capabilities(struct link *l, const struct incoming *in)
{
    l->identity.is_capable = (in->h.features & CODEC_FEATURE_IDENTITY) != 0;
    if (in->h.mflags & CODEC_MFLAG_EXTENSIONS) {
        l->extensions = true;
        if (in->sender != NULL)
            in->sender->extensions = true;
    }
    /* Redis 8 would adopt an announced IPv4 address as its internal secret. It sends its own secret whenever it sends extensions. */
    if (in->h.features != 0 || (is_ping_like(in->h.type) && in->h.extensions > 0)) {
        l->takes_ipv4 = !in->ext.has_secret;
        if (in->sender != NULL)
            in->sender->takes_ipv4 = l->takes_ipv4;
    }
}

/* Rule 3. The link may be closed if it returns true. */
static bool is_refused(struct cluster *c, struct link *l, const struct incoming *in)
{
    if (in->sender == NULL)
        return unknown_node_takes_message(c, l, &in->h, &in->identity, in->bytes);
    return cluster_identity_takes_message(c, l, in->sender, &in->h, &in->identity) ||
           admission_takes_message(c, l, in->sender, &in->h, &in->identity);
}

static enum trust trust_in(struct cluster *c, const struct link *l, const struct incoming *in)
{
    struct node *met = !link_is_inbound(l) && node_is(l->node, NODE_HANDSHAKE) ? l->node : NULL;
    struct node *n = in->sender != NULL ? in->sender : met;

    return n != NULL ? cluster_identity_trust(c, l, n, &in->h, &in->identity) : TRUST_NOTHING;
}

/* A master of the active region that has joined while this standby node was away decides its cluster identity. */
static void welcome(struct cluster *c, const struct link *l, const struct incoming *in)
{
    if (in->h.master[0] == '\0')
        cluster_identity_follow(c, &in->identity);
    handshake_with_sender(c, l, &in->h);
}

void receive(struct cluster *c, link_t link, struct slice bytes)
{
    struct incoming in = {.link = link, .bytes = bytes};
    struct link *l = link_find(c, link);
    enum err e;

    if (l == NULL)
        return;
    e = codec_check(bytes);
    if (e == OK)
        codec_read_header(bytes, &in.h);
    if (e != OK || in.h.type != CODEC_SYNC_ANSWER) /* regular answers must not keep a link whose PING was lost from being renewed */
        l->data_received = c->now;
    if (e != OK) {
        if (e == ERR_PROTOCOL)
            action_log(c, LOG_WARNING, "Dropped a malformed bus message of %zu bytes", bytes.size);
        return;
    }
    c->bus->received[codec_counter(in.h.type)]++;
    in.sender = known_sender(c, in.h.sender);
    if (is_ping_like(in.h.type))
        codec_read_extensions(bytes, &in.ext);
    in.identity = identity_note_read(in.ext.identity);
    in.identity.leaps = in.ext.leaps;
    in.identity.shard_id = in.ext.has_shard_id ? in.ext.shard_id : NULL;
    in.identity.cluster = identity_cluster_read(in.ext.cluster);
    if (admission_takes_probe(c, l, &in.h, &in.identity) || (cluster_is_group(c) && group_takes_message(c, l, &in.h, in.ext.hello)))
        return;
    if (in.h.master[0] == '\0')
        in.open = (struct open_claim){in.ext.claimed, in.ext.claim_basis};
    note_capabilities(l, &in);
    if (is_refused(c, l, &in))
        return;
    in.trust = trust_in(c, l, &in);
    if (in.trust == TRUST_NOTHING && in.h.type == CODEC_PONG && in.sender != NULL && l == in.sender->out) {
        link_close(c, l); /* so the next tick asks again */
        return;
    }
    if (!region_accepts(c, &in.h)) {
        receive_other_generation(c, l, &in);
        offer_activation(c, &in);
        return;
    }
    if (link_is_inbound(l)) {
        if (in.sender != NULL)
            link_tie(c, l, in.sender);
        handshake_on_inbound(c, l, in.sender);
        if (in.h.type == CODEC_PING || in.h.type == CODEC_MEET) {
            bool known = in.sender != NULL || memcmp(in.h.sender, c->myself->id, CLUSTER_ID_SIZE) == 0;

            l->seeks_witnesses = (in.h.mflags & CODEC_MFLAG_WITNESS) != 0;
            l->from_cairn = in.h.features != 0;
            handshake_on_ping(c, l, &in.h, known);
            if (!known && in.h.type == CODEC_PING && !handshake_forgotten(c, in.h.sender))
                c->bus->strangers = STRANGER_TICKS; /* it has joined, and others know it */
            if (in.sender != NULL && in.trust != TRUST_NOTHING)
                apply_header(c, &in); /* the PONG tells what this message taught us */
            else if (!known && adoption_welcomes(c, &in.h, &in.ext))
                welcome(c, l, &in);
            if (in.sender != NULL)
                removal_send(c, l); /* a node that has just started waits for the PONG before it adopts an activation */
            if (in.sender == NULL || in.open.slots == NULL)
                message_send_ping(c, l, CODEC_PONG);
        }
    } else if (is_ping_like(in.h.type)) {
        if (!handshake_on_reply(c, l, &in.h))
            return;
        in.sender = known_sender(c, in.h.sender);
    }
    if (in.sender != NULL && in.trust != TRUST_NOTHING) {
        apply_header(c, &in);
        dispatch(c, &in);
    }
    if ((in.h.type == CODEC_PING || in.h.type == CODEC_MEET) && in.open.slots != NULL)
        answer_claim(c, &in);
    offer_activation(c, &in);
}
