/*
 * sync_shard.c - which set this node belongs to: creating one, adopting its master's, and leaving it (rules 11, 17 and 18).
 *
 * (1) A node stops being a member before it takes data from anybody but a master with a term of its set. Every way out of a set renews
 *     the copy id.
 * (2) A node whose record is marked on leaves its set only for a newer record that is marked off, or when it changes shards.
 */
#include "cluster/sync/sync_shard.h"

#include "cluster/bus/message.h"
#include "cluster/failover/failover_state.h"
#include "cluster/identity/identity_state.h"
#include "cluster/model/action.h"
#include "cluster/model/node.h"
#include "cluster/sync/roster.h"
#include "cluster/sync/round.h"
#include "cluster/sync/sync_driver.h"
#include "cluster/sync/sync_role.h"
#include "cluster/sync/term.h"
#include "cluster/sync/witness.h"

struct sync_member sync_self(const struct cluster *c)
{
    struct sync_member self = {.copy = sync_has_bug(c, SYNC_BUG_NO_COPY_ID) ? 1 : c->failover->stepdown.found_copy_id ^ c->sync->salt};

    memcpy(self.node, c->myself->id, sizeof self.node);
    return self;
}

bool sync_is_member(const struct cluster *c)
{
    struct sync_member self = sync_self(c);

    return c->sync->own != NULL && sync_record_has(&c->sync->own->record, &self);
}

bool sync_is_electable(const struct cluster *c, const struct node *n)
{
    if (!sync_is_active(c) || sync_has_bug(c, SYNC_BUG_OUTSIDER_STANDS))
        return true;
    return n == c->myself ? sync_is_member(c) : sync_record_find(&c->sync->own->record, n->id) != NULL;
}

bool sync_in_shard(const struct cluster *c, const struct node *n)
{
    const struct sync_entry *own = c->sync->own;

    return own != NULL && (strcmp(n->shard_id, own->record.shard) == 0 || sync_record_find(&own->record, n->id) != NULL);
}

bool sync_is_old_replica(const struct node *n)
{
    return n->master != NULL && node_is(n->master, NODE_MYSELF) && n->sync.heard && !n->sync.capable;
}

void sync_note_capable(struct cluster *c, struct node *n, bool capable)
{
    bool was_old = sync_is_old_replica(n);

    if (n->sync.capable && !capable) /* it has been downgraded, and an older version drops the record */
        n->sync.keeps = false;
    n->sync.heard = true;
    n->sync.capable = capable;
    if (sync_is_old_replica(n) != was_old)
        cluster_map_changed(c);
}

bool sync_is_last_copy(const struct cluster *c)
{
    return sync_is_active(c) && sync_is_member(c) && c->sync->own->record.member_count == 1 && cluster_has_keys(c);
}

/* A number that fits into nodes.conf. */
static uint64_t draw(struct cluster *c)
{
    return 1 + rng_below(&c->rng, UINT64_C(1) << 62);
}

void sync_renew_copy(struct cluster *c)
{
    c->sync->salt = draw(c);
    c->sync->view_due = true;
    cluster_changed_durable(c);
}

/* ---- Joining and leaving a set ---- */

void sync_stand_down(struct cluster *c, const char *reason)
{
    term_end(c, reason);
    round_end(c, ROUND_TERM);
    round_end(c, ROUND_PROBE);
    c->sync->term.reset = c->sync->roster.turn_off = false;
    c->sync->term.retry_at = c->sync->term.yield_until = 0;
    c->sync->usurped_since = c->sync->orphaned_since = c->sync->deposed_since = 0;
}

void sync_leave(struct cluster *c)
{
    if (c->sync->own == NULL)
        return;
    if (c->sync->term.phase == TERM_HELD && c->myself->slot_count == 0)
        roster_dissolve(c);
    sync_stand_down(c, "this node leaves the shard");
    sync_driver_say(c); /* held replies end with the term, and are not released as if the mode had been turned off */
    c->sync->own->known_at = c->now;
    c->sync->own = NULL;
    sync_renew_copy(c);
    sync_driver_say(c); /* the terms of the next set begin at 1 again */
}

static void enter(struct cluster *c, struct sync_entry *e)
{
    if (c->sync->own == e)
        return;
    sync_leave(c);
    c->sync->own = e;
    c->sync->own_since = c->now;
    c->sync->view_due = true;
    cluster_changed_durable(c);
}

void sync_enter(struct cluster *c, const struct sync_record *record)
{
    check(c->sync->entry_count == 0);
    enter(c, witness_entry(c, record));
}

void sync_resume(struct cluster *c, struct sync_entry *e)
{
    if (!sync_is_active(c) && node_is_voter(c->myself) && sync_record_is_on(&e->record) &&
        sync_record_find(&e->record, c->myself->id) != NULL)
        enter(c, e);
}

const char *sync_adopt(struct cluster *c, const struct sync_record *record)
{
    struct sync_entry *e = c->sync->own;
    bool same_set = record != NULL && e != NULL && sync_record_same_set(record, &e->record);

    if (!same_set && sync_is_on(c))
        return "the master has no term of this node's in-sync set";
    if (record == NULL || record->mark == SYNC_OFF) {
        if (same_set)
            witness_learn(c, e, 0, record);
        else if (sync_is_active(c))
            sync_leave(c);
        return sync_is_active(c) ? "the master's record is out of date" : NULL;
    }
    if (strcmp(record->members[0].node, c->myself->master->id) != 0)
        return "the record names another master";
    e = witness_entry(c, record);
    if (e == NULL)
        return "this node keeps too many records";
    enter(c, e);
    if (record->term < e->promise && !sync_has_bug(c, SYNC_BUG_FOLLOW_OLD_TERM))
        return "this node has promised a later term";
    witness_learn(c, e, 0, record);
    return NULL;
}

static void new_shard_id(struct cluster *c)
{
    char id[CLUSTER_ID_SIZE + 1] = "";

    rng_hex(&c->rng, id, CLUSTER_ID_SIZE);
    node_set_shard_id(c, c->myself, id);
    cluster_changed_durable(c);
    cluster_tell_all(c, NEWS_TICKS);
}

void sync_on_foreign_record(struct cluster *c, const struct node *sender, const struct sync_record *record)
{
    const struct node *me = c->myself;

    if (sync_is_on(c) || !node_is_master(me) || me->slot_count > 0 || !node_is_voter(sender) || record->mark == SYNC_OFF ||
        strcmp(record->shard, me->shard_id) != 0 || (c->sync->own != NULL && sync_record_same_set(record, &c->sync->own->record)))
        return;
    action_log(c, LOG_NOTICE, "Taking a new shard id, because %s is the master of shard %s", sender->id, record->shard);
    sync_leave(c);
    new_shard_id(c);
}

/* CLUSTER RESET SOFT keeps the shard id, so two unrelated masters can have the same one. Each would take the other for a rival. */
static bool may_share_shard_id(const struct cluster *c)
{
    for (size_t i = 1; i < c->node_count && node_is_voter(c->myself); i++)
        if (node_is_voter(c->nodes[i]) && node_same_shard(c->nodes[i], c->myself))
            return true;
    return c->myself->slot_count == 0 && !cluster_has_keys(c);
}

static void create(struct cluster *c)
{
    struct sync_record record;
    struct sync_member self;
    struct sync_entry *e;

    if (!witness_has_room(c))
        return;
    sync_leave(c);
    if (may_share_shard_id(c))
        new_shard_id(c);
    self = sync_self(c);
    sync_record_init(&record, c->myself->shard_id, draw(c), &self);
    e = witness_entry(c, &record);
    enter(c, e);
    action_log(c, LOG_NOTICE, "Synchronous replication is starting for shard %s", record.shard);
    term_hold(c, &record);
    for (size_t i = 1; i < c->node_count; i++) /* their answers show which of them can be witnesses */
        if (c->nodes[i]->out != NULL && !node_is(c->nodes[i], NODE_HANDSHAKE))
            message_send_ping(c, c->nodes[i]->out, CODEC_PING);
}

/* ---- The step ---- */

void sync_start(struct cluster *c)
{
    c->sync->own_since = c->now;
    witness_start(c);
    if (c->sync->own != NULL)
        term_start(c);
}

/* A node that is out of touch with the master of its shard's term looks for a newer record. It may have been dropped, or added. */
static void probe(struct cluster *c)
{
    const struct node *master = c->myself->master;
    const struct round *r = &c->sync->rounds[ROUND_PROBE];
    bool adrift = master == NULL || node_is(master, NODE_PFAIL | NODE_FAIL) || c->sync->usurped_since != 0;

    if (c->sync->term.phase == TERM_HELD)
        return;
    if (!sync_is_active(c) || (!adrift && c->repl_link_up))
        round_end(c, ROUND_PROBE);
    else if (r->id == 0 || c->now - r->began >= ROUND_PROBE_EVERY_MS)
        round_probe(c, adrift);
}

void sync_tick(struct cluster *c)
{
    witness_tick(c);
    if (c->sync->own == NULL)
        return;
    c->sync->send_due = true;
    sync_role_tick(c);
    probe(c);
}

static void run_term(struct cluster *c)
{
    sync_role_run(c);
    term_run(c);
    roster_run(c);
}

void sync_run(struct cluster *c)
{
    const bool is_standby_spare = node_is_standby(c->myself) && node_is_master(c->myself) && !cluster_is_group(c);

    if (is_standby_spare && sync_is_last_master(c) && !cluster_has_keys(c)) /* it created the set before it knew the active region */
        sync_leave(c);
    if (c->sync->own != NULL)
        run_term(c);
    if (sync_is_active(c) || c->sync->term.phase == TERM_HELD || cluster_is_group(c) || is_standby_spare)
        return;
    /* The record that is marked off may be half stored, and a later term may bring back the one before it. */
    if (sync_is_member(c) && !sync_has_bug(c, SYNC_BUG_NO_COPY_ID))
        sync_renew_copy(c);
    if (c->config.sync_replication && c->replication && node_is_master(c->myself) && !c->failover->stepdown.lost && identity_may_act(c)) {
        create(c);
        roster_run(c);
    }
}
