/*
 * cluster.c - the step: one event in, its consequences, then what the end of a step owes.
 *
 * (1) The end of a step says, in this order: PERSIST, PROMOTE, SYNC, requests to witnesses, PING/PONG that were asked for,
 *     PERSIST, MAP, REPLICATE, STATE, SLOT_LOST, the end of a pause. So a map is published only when what it shows is durable, a new
 *     master's history is its own before writes are let in, a node that becomes a replica takes no more writes when its data is
 *     replaced, and keys are dropped, and held writes go on, only when nobody is routed here for them.
 * (2) Time never falls inside the core.
 */
#include "cluster/cluster.h"

#include "base/alloc.h"
#include "cluster/bus/handshake.h"
#include "cluster/bus/link.h"
#include "cluster/bus/message.h"
#include "cluster/failover/ballot.h"
#include "cluster/failover/diagnosis.h"
#include "cluster/failover/election.h"
#include "cluster/failover/manual.h"
#include "cluster/failover/port_check.h"
#include "cluster/failover/resign.h"
#include "cluster/failover/state.h"
#include "cluster/failover/stepdown.h"
#include "cluster/group/contact.h"
#include "cluster/group/group_step.h"
#include "cluster/identity/self_check.h"
#include "cluster/model/action.h"
#include "cluster/model/announce.h"
#include "cluster/model/node.h"
#include "cluster/model/slots.h"
#include "cluster/nodes_conf.h"
#include "cluster/ownership/arrival.h"
#include "cluster/ownership/claim.h"
#include "cluster/ownership/departure.h"
#include "cluster/ownership/epoch.h"
#include "cluster/ownership/inherit.h"
#include "cluster/ownership/logged_claim.h"
#include "cluster/placement/spread.h"
#include "cluster/region/holder.h"
#include "cluster/region/promotion_step.h"
#include "cluster/region/region_step.h"
#include "cluster/step_priv.h"
#include "cluster/sync/ledger_rules.h"
#include "cluster/sync/round.h"
#include "cluster/sync/sync_driver.h"
#include "cluster/sync/sync_shard.h"
#include "cluster/sync/term.h"
#include "cluster/sync/witness.h"

#include <stdlib.h>

/* ---- Life ---- */

void cluster_config_default(struct cluster_config *config)
{
    *config = (struct cluster_config){
        .port = 6379,
        .node_timeout_ms = 15000,
        .replica_validity_factor = 10,
        .migration_barrier = 1,
        .allow_replica_migration = true,
        .require_full_coverage = true,
        .spread_masters = true,
        .spread_pause_ms = 3600000,
        .allow_pubsubshard_when_down = true,
        .repl_ping_period_ms = 10000,
        .sync_min_copies = 1,
    };
}

uint16_t cluster_bus_port(const struct cluster_config *config)
{
    uint16_t base = config->tls_cluster ? config->tls_port : config->port;

    return config->bus_port != 0 ? config->bus_port : (uint16_t)(base + CLUSTER_PORT_INCREMENT);
}

static uint16_t announced(uint16_t announce, uint16_t real)
{
    return announce != 0 ? announce : real;
}

/* What the directives say about this node, in its own entry. */
static void apply_config(struct cluster *c, const struct cluster_config *config)
{
    struct node *me = c->myself;
    uint16_t port = announced(config->announce_port, config->port);
    uint16_t tls_port = announced(config->announce_tls_port, config->tls_port);
    uint16_t base = config->tls_cluster ? tls_port : port, second = config->tls_cluster ? port : tls_port;

    if (cluster_is_group(c) && config->tls_cluster != c->config.tls_cluster)
        contact_swap_ports(c);
    c->replicate_due |= c->replication && config->tls_replication != c->config.tls_replication;
    c->config = *config;
    if (c->config.node_timeout_ms < 1)
        c->config.node_timeout_ms = 1;
    if (cluster_is_group(c)) { /* its host and its bus port are those under which it finds itself in the list */
        node_set_address(c, me, me->ip, base, second, me->bus_port);
    } else {
        node_set_address(c, me, config->announce_ip[0] != '\0' ? config->announce_ip : me->ip, base, second,
                         announced(config->announce_bus_port, cluster_bus_port(config)));
        node_set_names(c, me, config->announce_hostname, config->announce_human_nodename);
    }
    announce_set(c, me, &config->announce_client);
    node_set_flags(c, me, config->replica_no_failover ? NODE_NOFAILOVER : 0,
                   config->replica_no_failover ? 0 : NODE_NOFAILOVER);
    c->state_due = true;
    cluster_map_changed(c);
}

enum err cluster_new(const struct cluster_options *options, struct cluster **out)
{
    struct cluster *c = xcalloc(1, sizeof *c);
    enum err e = OK;

    c->bus = xcalloc(1, sizeof *c->bus);
    c->failover = xcalloc(1, sizeof *c->failover);
    c->identity = xcalloc(1, sizeof *c->identity);
    c->ownership = xcalloc(1, sizeof *c->ownership);
    c->sync = xcalloc(1, sizeof *c->sync);
    c->region = region_state_new(options);
    c->print_conf = nodes_conf_print;
    rng_seed(&c->rng, options->seed);
    c->config = options->config;
    c->keys = options->keys;
    c->replication = options->replication;
    c->planted_bugs = options->planted_bugs;
    c->sync->bugs = options->sync_bugs;
    if (options->config.group.name[0] != '\0')
        c->group = group_core_new(c, options);
    if (options->nodes_conf.size > 0) {
        e = nodes_conf_load(c, options->nodes_conf);
        if (e != OK)
            goto fail;
    } else {
        c->myself = node_add(c, NULL, NODE_MYSELF | NODE_MASTER);
        cluster_changed_durable(c);
    }
    self_check_open(c, options);
    apply_config(c, &options->config);
    stepdown_open(c, options);
    *out = c;
    return OK;
fail:
    cluster_free(c);
    return e;
}

void cluster_free(struct cluster *c)
{
    if (c == NULL)
        return;
    link_free_all(c);
    for (size_t i = 0; i < c->node_count; i++)
        node_free(c->nodes[i]);
    free(c->nodes);
    free(c->bus->blacklist);
    witness_clear(c);
    free(c->sync->ledger);
    action_free(c);
    free(c->bus);
    free(c->failover);
    free(c->identity);
    free(c->ownership);
    free(c->sync);
    region_state_free(c->region);
    group_core_free(c->group);
    free(c);
}

const char *cluster_my_id(const struct cluster *c)
{
    return c->myself->id;
}

bool cluster_probe_answered(const struct cluster *c)
{
    return handshake_probe_answered(c);
}

bool cluster_slot_dropping(const struct cluster *c, slot_t slot)
{
    return bit_get(c->dropping, slot);
}

bool cluster_slots_in_between(const struct cluster *c, uint8_t bits[SLOTS / 8])
{
    bool any = false;

    memset(bits, 0, SLOTS / 8);
    if (c->ownership->arriving_count + c->dropping_count == 0)
        return false;
    for (unsigned s = 0; s < SLOTS; s++) {
        const struct node *owner = c->owner[s];

        if ((bit_get(c->ownership->arriving, s) || bit_get(c->dropping, s)) && owner != c->myself &&
            (owner == NULL || owner != c->myself->master)) {
            bit_set(bits, s);
            any = true;
        }
    }
    return any;
}

bool cluster_slot_claimed(const struct cluster *c, slot_t slot)
{
    return bit_get(c->claimed, slot) && c->owner[slot] == c->myself;
}

struct cluster_claim cluster_own_claim(const struct cluster *c)
{
    const struct node *me = c->myself;

    return (struct cluster_claim){.slots = node_is_master(me) ? me->slots : NULL, .epoch = me->config_epoch,
                                  .is_open = me->open_count > 0, .has_replicas = me->replica_count > 0};
}

bool cluster_slot_arriving(const struct cluster *c, slot_t slot)
{
    return bit_get(c->ownership->arriving, slot);
}

const char *cluster_slot_owner(const struct cluster *c, slot_t slot, uint64_t *epoch)
{
    const struct node *n = c->owner[slot];

    if (n == NULL)
        return NULL;
    *epoch = n->config_epoch;
    return n->id;
}

void cluster_print_unsaved(const struct cluster *c, struct buf *out)
{
    if (c->persist_lazy || c->persist_deferred)
        c->print_conf(c, out);
}

bool cluster_print_open(const struct cluster *c, struct buf *out)
{
    if (node_is_master(c->myself))
        inherit_print_own(c, out);
    return node_is_master(c->myself);
}

bool cluster_must_catch_up(const struct cluster *c)
{
    enum { SUSPECT_TIMEOUTS = 2 }; /* if the master has not failed by then, only this node's bus link to it is cut */
    const struct node *master = c->myself->master;
    bool is_suspect;

    if (master == NULL || !c->repl_link_up || node_is_standby(c->myself))
        return false;
    if (c->failover->manual.end != 0 || c->failover->succession.offers)
        return true;
    /* It begins before the master counts as failed, so that the last writes are applied by the time of the election. */
    is_suspect = node_is_silent(c, master) && c->now - master->ping_sent < SUSPECT_TIMEOUTS * c->config.node_timeout_ms;
    return !c->config.replica_no_failover && (is_suspect || node_is(master, NODE_FAIL));
}

bool cluster_slot_is_open(const struct cluster *c, slot_t slot)
{
    return c->migrating[slot] != NULL || c->importing[slot] != NULL;
}

/* ---- Events ---- */

/* What lies in the store against what nodes.conf says (docs/internals/cluster.md, S8). */
static void check_data(struct cluster *c)
{
    if (!node_is_master(c->myself) || c->keys.count == NULL || cluster_is_group(c) || node_is_standby(c->myself) || c->region->displaced)
        return;
    for (unsigned s = 0; s < SLOTS; s++) {
        struct node *owner = c->owner[s];

        if (owner == c->myself || c->importing[s] != NULL || bit_get(c->dropping, s) ||
            cluster_slot_keys(c, (slot_t)s) == 0)
            continue;
        if (owner == NULL) {
            action_log(c, LOG_NOTICE, "I have keys for unassigned slot %u. Taking responsibility for it.", s);
            slots_assign(c, (slot_t)s, c->myself);
        } else {
            action_log(c, LOG_NOTICE, "I have keys for slot %u, but the slot is assigned to another node. "
                                      "Setting it to importing state.", s);
            slots_set_importing(c, (slot_t)s, owner);
        }
        cluster_changed_durable(c);
    }
}

static void start(struct cluster *c)
{
    /* Loaded times meant "now", which is known only now. */
    for (size_t i = 0; i < c->node_count; i++) {
        struct node *n = c->nodes[i];

        n->created = n->answered = n->unclaimed_since = c->now;
        n->ping_sent = n->heard_us = 0;
        if (n != c->myself)
            n->data_received = n->pong_received = c->now;
        if (node_is(n, NODE_FAIL))
            n->fail_time = c->now;
    }
    c->failover->diagnosis.started = c->failover->diagnosis.changed = c->now;
    ballot_start(c);
    sync_start(c);
    if (node_is_master(c->myself)) {
        inherit_forget(c);
        arrival_abandon_all(c);
    }
    check_data(c);
    claim_begin(c);
    c->state_due = true;
    cluster_map_changed(c);
    c->repl_heard = c->now;
    c->replicate_due = c->replication && c->myself->master != NULL;
    c->promote_due = c->replication && node_is_master(c->myself);
    action_log(c, LOG_NOTICE, "Node configuration loaded, I'm %.40s", c->myself->id);
}

/* An atomic migration moved the data here: the claim, durable, then known to all (docs/internals/cluster.md, C1 and C2). */
static void claim(struct cluster *c, const struct cluster_event *event)
{
    const slot_t *slots = event->slots;
    const size_t count = event->slot_count;
    const uint64_t epoch_above = event->epoch_above;
    uint64_t basis = epoch_above;

    check(node_is_master(c->myself));
    for (size_t i = 0; i < count; i++) {
        const struct node *source = c->owner[slots[i]];

        check(slots[i] < SLOTS);
        if (source != NULL && source != c->myself && source->config_epoch > basis)
            basis = source->config_epoch;
    }
    for (size_t i = 0; i < count; i++) {
        bool taken_back = c->owner[slots[i]] == c->myself;

        if (event->type == CLUSTER_EVENT_TAKE_BACK && !taken_back)
            continue;
        slots_set_importing(c, slots[i], NULL);
        slots_set_departing(c, slots[i], false);
        arrival_claim(c, slots[i]);
        if (!taken_back)
            claim_open(c, slots[i], basis);
    }
    /* The source may have moved on without our knowing; and ours, were it the greatest, may be another's too that is cut off. */
    if (!epoch_take_reserved(c, epoch_above))
        epoch_bump_above(c, epoch_above > c->myself->config_epoch ? epoch_above : c->myself->config_epoch);
    cluster_changed_durable(c);
    c->pong_all = true;
    claim_begin(c);
}

/* What is said about another master than the present one is late: it must not make this node electable. */
static void replication(struct cluster *c, const struct cluster_replication *r)
{
    const struct node *master = c->myself->master;
    bool doubtful;

    diagnosis_on_replication(c, r);
    term_on_replication(c, r);
    if ((r->master == NULL) != node_is_master(c->myself) ||
        (r->master != NULL && (master == NULL || strcmp(master->id, r->master) != 0)))
        return;
    /* Data from before a node left a synchronous shard is no copy to be elected with, unless the master has accepted it since. */
    doubtful = r->master != NULL && !c->repl_whole && !r->link_up && witness_knows_of_set(c, master->shard_id) && !sync_is_active(c);
    if (r->whole && !doubtful && !c->repl_whole && r->master != NULL)
        cluster_tell_all(c, NEWS_TICKS); /* from now on its offset counts, and clients may read there */
    if (r->whole && c->failover->changed_shard) {
        c->failover->changed_shard = false;
        cluster_changed(c);
        cluster_map_changed(c);
    }
    c->repl_offset = r->offset;
    c->repl_whole = r->whole && !doubtful;
    if (!r->whole)
        logged_claim_forget(c);
    c->repl_unconfirmed = r->unconfirmed && !doubtful;
    c->repl_link_up = r->link_up;
    c->repl_heard = c->now - r->age_ms;
    handshake_probe_master(c, r->probe);
    if (r->leaving)
        spread_on_leaving(c);
    manual_on_replication(c, r);
    promotion_on_replication(c, r);
    stepdown_on_replication(c, r);
}

static void handle(struct cluster *c, const struct cluster_event *event)
{
    if (self_check_takes_event(c, event) || (cluster_is_group(c) && group_takes_event(c, event)))
        return;
    switch (event->type) {
    case CLUSTER_EVENT_START:
        start(c);
        break;
    case CLUSTER_EVENT_TICK:
        cron_tick(c);
        break;
    case CLUSTER_EVENT_LINK_UP:
        port_check_on_link(c, event->link, true);
        link_on_up(c, event->link);
        c->sync->send_due = true;
        break;
    case CLUSTER_EVENT_LINK_FAILED:
        port_check_on_link(c, event->link, false);
        link_on_failed(c, event->link);
        break;
    case CLUSTER_EVENT_LINK_ACCEPTED:
        link_on_accepted(c, event->link, event->local_ip, event->peer_ip);
        break;
    case CLUSTER_EVENT_LINK_DOWN:
        port_check_on_link(c, event->link, false);
        link_on_down(c, event->link, event->overflow);
        break;
    case CLUSTER_EVENT_MESSAGE:
        receive(c, event->link, event->bytes);
        break;
    case CLUSTER_EVENT_COMMAND:
        command_run(c, event->command);
        break;
    case CLUSTER_EVENT_PUBLISH:
        message_publish(c, event->channel, event->bytes, event->sharded);
        break;
    case CLUSTER_EVENT_CONFIG:
        apply_config(c, event->config);
        break;
    case CLUSTER_EVENT_REPLICATION:
        replication(c, event->replication);
        break;
    case CLUSTER_EVENT_DROPPED:
        for (size_t i = 0; i < event->slot_count; i++)
            slots_set_dropping(c, event->slots[i], false);
        break;
    case CLUSTER_EVENT_CLAIM:
    case CLUSTER_EVENT_TAKE_BACK:
        claim(c, event);
        break;
    case CLUSTER_EVENT_RESERVE:
        epoch_reserve(c, event->epoch_above);
        break;
    case CLUSTER_EVENT_ARRIVING:
        arrival_begin(c, event->slots, event->slot_count);
        break;
    case CLUSTER_EVENT_ABANDONED:
        arrival_abandon(c, event->slots, event->slot_count);
        break;
    case CLUSTER_EVENT_MASTER_DROPS:
        arrival_on_master_drop(c, event->slots, event->slot_count);
        logged_claim_remove(c, event->slots, event->slot_count);
        break;
    case CLUSTER_EVENT_MASTER_CLAIMS:
        logged_claim_add(c, event->slots, event->slot_count, event->epoch_above);
        break;
    case CLUSTER_EVENT_DEPARTING:
        departure_offer(c, node_find_slice(c, event->bytes), event->slots, event->slot_count);
        break;
    case CLUSTER_EVENT_STAYING:
        departure_withdraw(c, event->slots, event->slot_count);
        break;
    case CLUSTER_EVENT_LEDGER:
        ledger_on_event(c, event->ledger);
        break;
    case CLUSTER_EVENT_INHERIT:
        if (!node_is_master(c->myself) && !inherit_read(c, event->bytes))
            action_log(c, LOG_WARNING, "Ignored malformed slot state from the master");
        break;
    case CLUSTER_EVENT_SYNC:
        sync_driver_event(c, event->sync);
        break;
    case CLUSTER_EVENT_GROUP_FAILOVER:
        command_error(c, "FAILOVER not allowed in cluster mode.");
        break;
    case CLUSTER_EVENT_REGION:
        region_on_event(c, event->region);
        break;
    }
}

/* ---- The end of a step ---- */

static void say_promotion(struct cluster *c)
{
    if (!c->promote_due && !c->flush_due)
        return;
    action_persist(c, false);
    if (c->promote_due)
        action_add(c, CLUSTER_PROMOTE);
    if (c->flush_due)
        action_add(c, CLUSTER_FLUSH_DATA);
    c->promote_due = c->flush_due = false;
}

static void say_left(struct cluster *c)
{
    action_add(c, CLUSTER_LEFT);
    for (unsigned s = 0; s < SLOTS && c->dropping_count > 0; s++)
        slots_set_dropping(c, (slot_t)s, false); /* all keys are flushed by then */
}

static void say_master(struct cluster *c)
{
    const struct node *master = c->myself->master;

    if (c->replicate_due && master != NULL) {
        const char *ip = action_text(c, "%s", identity_is_copy(c) ? "" : node_host(c, master));
        struct cluster_action *a = action_add(c, CLUSTER_REPLICATE);

        memcpy(a->node, master->id, sizeof a->node);
        a->text = ip;
        a->port = node_replication_port(c, master);
    }
    c->replicate_due = false;
}

static void say_lost(struct cluster *c)
{
    unsigned count = 0;

    if (!c->any_lost)
        return;
    for (unsigned s = 0; s < SLOTS; s++) {
        if (!bit_get(c->lost, s) || c->owner[s] == c->myself || slots_retained(c, (slot_t)s))
            continue;
        action_add(c, CLUSTER_SLOT_LOST)->slot = (slot_t)s;
        count++;
    }
    if (count > 0)
        action_log(c, LOG_NOTICE, "Deleting the keys of %u slots that other nodes now own", count);
    memset(c->lost, 0, sizeof c->lost);
    c->any_lost = false;
}

static void finish(struct cluster *c, bool lazy)
{
    bool state_changed = false;

    if (c->state_due)
        state_changed = state_update(c);
    c->state_due = false;
    if (c->map_due || c->tick_time == c->now)
        region_report(c);
    say_promotion(c);
    sync_driver_say(c);
    region_send(c);
    round_send(c);
    if (cluster_is_group(c))
        group_send(c);
    diagnosis_send_notes(c);
    if (c->tell_replicas)
        message_pong_replicas(c, c->myself);
    if (c->tell_masters && node_is_voter(c->myself))
        message_ping_masters(c);
    if (c->pong_all)
        message_broadcast_pong(c);
    else if (c->tell_siblings && c->myself->master != NULL)
        message_pong_replicas(c, c->myself->master);
    c->tell_replicas = c->tell_masters = c->pong_all = c->tell_siblings = false;
    action_persist(c, lazy);
    if (c->map_due)
        action_add(c, CLUSTER_MAP);
    if (c->left_due)
        say_left(c);
    say_master(c);
    if (state_changed)
        action_add(c, CLUSTER_STATE)->ok = c->ok;
    say_lost(c);
    if (c->unpause_due)
        action_add(c, CLUSTER_PAUSE)->until_ms = 0;
    if (c->unfence_due)
        action_add(c, CLUSTER_FENCE)->ok = true;
    c->map_due = c->unfence_due = c->unpause_due = c->left_due = false;
}

struct cluster_actions cluster_step(struct cluster *c, const struct cluster_event *event, msec_t now)
{
    bool voter;

    if (now > c->now)
        c->now = now;
    action_reset(c);
    voter = node_is_voter(c->myself);
    handle(c, event);
    if (!voter && node_is_voter(c->myself) &&
        (event->type == CLUSTER_EVENT_COMMAND || event->type == CLUSTER_EVENT_CLAIM))
        state_begin_lease(c);
    self_check_run(c, event->type);
    region_run(c, event->type);
    if (cluster_is_group(c))
        group_run(c, event->type);
    resign_run(c);
    election_run(c);
    sync_run(c);
    if (c->promote_due && event->type != CLUSTER_EVENT_START)
        inherit_adopt(c);
    if (c->promote_due && event->type != CLUSTER_EVENT_START && (c->planted_bugs & CLUSTER_BUG_ARRIVAL_PROMOTED) == 0)
        arrival_abandon_all(c);
    ledger_enforce(c, event);
    finish(c, event->type == CLUSTER_EVENT_TICK || event->type == CLUSTER_EVENT_COMMAND);
    return (struct cluster_actions){c->actions, c->action_count, c->reply};
}
