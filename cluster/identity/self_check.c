/*
 * self_check.c - the check that follows every start (rules 4 to 10).
 *
 *                    the probe is over, and                  a quorum has admitted it,
 *                    its shard has answered                  and its data is current
 *      checking ------------------------------> checked ------------------------------> confirmed
 *          ^                                                                                |
 *          +--------------------------------------------------------------------------------+
 *                                     a peer remembers a greater watermark
 *
 * In any state, the node gives up its ID when it learns that another process has the better right to it.
 *
 * (1) The version of nodes.conf stands still until the node is confirmed, so a restart cannot hide a rollback.
 * (2) A peer's verdict comes in its first PONG, and so before any vote, promise or lease of that peer.
 * (3) Nothing here deletes data.
 */
#include "cluster/identity/self_check.h"

#include <stdio.h>

#include "cluster/bus/link.h"
#include "cluster/bus/message.h"
#include "cluster/failover/failover_state.h"
#include "cluster/failover/stepdown.h"
#include "cluster/group/group_step.h"
#include "cluster/identity/address_probe.h"
#include "cluster/identity/successor.h"
#include "cluster/identity/version_leaps.h"
#include "cluster/identity/witness_recovery.h"
#include "cluster/model/action.h"
#include "cluster/region/region.h"
#include "cluster/sync/sync_shard.h"
#include "cluster/sync/term.h"

enum {
    SILENCE_MS = 2000,        /* how long the check waits for a silent address or node */
    STRANGERS_MS = 300,       /* a running node dials a peer whose link has closed at every tick */
    ALONE_MS = 5 * 60 * 1000, /* machines that start together are up within this time */
};

/* ---- The state ---- */

enum identity_status identity_status(const struct cluster *c)
{
    const struct identity_state *s = c->identity;

    if (s->is_copy)
        return IDENTITY_STATUS_COPY;
    return s->is_rolled_back ? IDENTITY_STATUS_ROLLED_BACK : s->is_checking ? IDENTITY_STATUS_CHECKING : IDENTITY_STATUS_OK;
}

bool identity_is_behind(const struct cluster *c)
{
    return c->identity->is_rolled_back || c->identity->has_successor;
}

uint64_t identity_found_end(const struct cluster *c)
{
    return c->identity->found.log_position;
}

bool identity_is_confirmed(const struct cluster *c)
{
    return c->is_confirmed;
}

bool identity_has_accepted_rollback(const struct cluster *c)
{
    return c->identity->has_accepted_rollback;
}

const char *identity_status_name(enum identity_status status)
{
    static const char *const names[] = {[IDENTITY_STATUS_OK] = "ok",
                                        [IDENTITY_STATUS_CHECKING] = "checking",
                                        [IDENTITY_STATUS_ROLLED_BACK] = "rolled_back",
                                        [IDENTITY_STATUS_COPY] = "copy"};

    return names[status];
}

static struct watermark own_watermark(const struct cluster *c)
{
    const struct identity_state *s = c->identity;

    return c->is_confirmed ? (struct watermark){c->conf_version, s->log.generation, s->log.synced} : s->found;
}

struct identity_note self_check_note(const struct cluster *c)
{
    return (struct identity_note){
        .run = c->identity->run,
        .flags = (c->identity->is_checking ? 0 : IDENTITY_CHECKED) | (c->is_confirmed ? IDENTITY_CONFIRMED : 0),
        .own = own_watermark(c),
    };
}

/* Replicas look for their master where their own lists say. If it won a term elsewhere, it could neither commit nor be replaced. */
static bool is_unreachable_master(const struct cluster *c)
{
    if (!node_is_voter(c->myself) || !sync_is_active(c) || c->sync->own->record.member_count == 1)
        return false;
    for (size_t i = 1; i < c->node_count; i++)
        if (c->nodes[i]->in != NULL)
            return false;
    return true;
}

/* The list says where a group's node is. A process elsewhere must not take its place just because it is frozen or restarting. */
bool self_check_is_misplaced(const struct cluster *c)
{
    const struct identity_state *s = c->identity;

    return cluster_is_group(c) && s->is_checking && s->probe.host[0] != '\0' && !s->probe.found_myself &&
           (!group_has_found_myself(c) || is_unreachable_master(c));
}

static void tell_driver(struct cluster *c)
{
    c->state_due = c->sync->view_due = true;
    cluster_map_changed(c);
}

/* Peers treat the node like a new process from now on. */
static void begin_check(struct cluster *c)
{
    struct identity_state *s = c->identity;

    s->found = own_watermark(c);
    s->run = rng_next(&s->rng) | 1;
    s->is_checking = true;
    s->began = c->now;
    s->quorum_at = s->handover_at = 0;
    c->is_confirmed = false;
    for (size_t i = 1; i < c->node_count; i++)
        c->nodes[i]->identity.answered_at = 0;
    tell_driver(c);
}

void self_check_open(struct cluster *c, const struct cluster_options *options)
{
    struct identity_state *s = c->identity;
    const uint64_t found_end = s->keeps_found && s->found.log_position < options->log.end ? s->found.log_position : options->log.end;

    s->bugs = options->identity_bugs;
    rng_seed(&s->rng, ~options->seed);
    if (options->copy_id != c->failover->stepdown.copy_id && !s->is_rolled_back) /* another log has other positions */
        c->conf_version = c->conf_version > WATERMARK_UNVERSIONED ? c->conf_version + 1 : 0;
    else if (c->conf_version == 0 && options->log.generation + options->log.end != 0)
        c->conf_version = WATERMARK_UNVERSIONED;
    s->found = (struct watermark){c->conf_version, options->log.generation, found_end};
    s->log.history = options->log.histories[0];
    s->log_end = s->opened_end = options->log.end;
    for (unsigned i = 0; i < CLUSTER_HISTORIES_MAX && (i == 0 || options->log.ends[i] >= found_end); i++)
        s->histories[i] = options->log.histories[i];
    snprintf(s->probe.host, sizeof s->probe.host, "%s", node_host(c, c->myself));
    s->probe.bus_port = c->myself->bus_port;
    begin_check(c);
    s->is_checking = cluster_is_group(c) || c->conf_version != 0;
    s->began_alone = c->conf_version != 0 && c->node_count == 1;
}

/* The version leaps to the present time, so that it also passes what silent peers remember of a life that was rolled back. */
static void confirm(struct cluster *c)
{
    struct identity_state *s = c->identity;

    version_leaps_make(c);
    c->is_confirmed = true;
    s->is_rolled_back = s->may_have_rival = false;
    cluster_changed_durable(c);
    cluster_map_changed(c);
    if (s->found.version != 0 && !cluster_is_large(c))
        cluster_tell_all(c, 1);
}

void self_check_overrule(struct cluster *c)
{
    struct identity_state *s = c->identity;

    if (c->is_confirmed || cluster_features(c) == 0)
        return;
    address_probe_end(c);
    s->is_copy = s->is_checking = s->has_successor = false;
    s->gap = (struct log_gap){0};
    confirm(c);
    tell_driver(c);
}

/* ---- A copy of a running node (rule 6) ---- */

static void take_new_id(struct cluster *c)
{
    char id[CLUSTER_ID_SIZE + 1] = "";

    rng_hex(&c->rng, id, CLUSTER_ID_SIZE);
    node_rename(c, c->myself, id);
    group_on_new_id(c);
    c->identity->is_recovering = false;
    self_check_overrule(c);
}

static void give_up_id(struct cluster *c, const char *evidence)
{
    term_end(c, "this node is a copy");
    address_probe_end(c);
    link_close_all(c);
    begin_check(c);
    c->replicate_due = true;
    cluster_changed_durable(c);
    if (cluster_is_group(c)) {
        take_new_id(c);
        action_log(c, LOG_WARNING, "This node's directory is a copy of that of %s. Continuing as the new node %s", evidence, c->myself->id);
    } else {
        c->identity->is_copy = true;
        action_log(c, LOG_WARNING, "node_is_copy: this node has the ID of %s. " IDENTITY_COPY_ADVICE, evidence);
    }
}

void self_check_readmit(struct cluster *c)
{
    action_log(c, LOG_WARNING, "Taking the place of the node of which this one is a copy (user request).");
    c->identity->is_copy = false;
    c->replicate_due = true;
    begin_check(c);
    cluster_changed_durable(c);
}

/* ---- An old copy of this node (rule 7) ---- */

static bool is_only_witness(const struct cluster *c)
{
    return c->sync->own->record.witness_count == 1;
}

/*
 * A master syncs what it commits, so no power cut explains a log that ends before that. The only witness may have committed beyond the end
 * that its nodes.conf keeps.
 */
static bool lacks_own_commit(const struct cluster *c, const struct sync_commit *commit)
{
    return successor_is_possible(c) && sync_is_on(c) && sync_is_last_master(c) && sync_is_member(c) &&
           commit->term_id == c->sync->own->record.origin + c->sync->own->record.term &&
           commit->position > (is_only_witness(c) ? c->identity->opened_end : c->identity->found.log_position);
}

bool self_check_is_contradicted(const struct cluster *c, const struct identity_note *note)
{
    const struct watermark own = own_watermark(c);

    return (watermark_is_behind(&own, &note->remembered) || lacks_own_commit(c, &note->commit)) &&
           !identity_has_bug(c, IDENTITY_BUG_WATERMARK_IGNORED);
}

void self_check_compare(struct cluster *c, const char *peer, const struct identity_note *note)
{
    struct identity_state *s = c->identity;
    const struct watermark *remembered = &note->remembered;
    const struct watermark own = own_watermark(c);

    if (remembered->version > s->version_heard)
        s->version_heard = remembered->version;
    if (!self_check_is_contradicted(c, note))
        return;
    s->may_have_rival |= c->is_confirmed; /* it was running, so a clone must have served */
    if (c->is_confirmed)
        begin_check(c);
    if (remembered->version > own.version)
        witness_recovery_begin(c);
    if (s->is_rolled_back)
        return;
    s->is_rolled_back = true;
    cluster_changed_durable(c);
    action_log(c, LOG_WARNING,
               "node_rolled_back: node %s remembers a later state of this node, so this directory is an old copy, such as a snapshot. "
               "Its data does not count until it has caught up with another node of its shard",
               peer);
    term_end(c, "this node has been rolled back");
    sync_renew_copy(c);
    if (node_is_voter(c->myself))
        stepdown_note_loss(c);
    tell_driver(c);
}

/*
 * If the later state arose on another machine, that machine may only be restarting, and may have the only current data. The shard may also
 * be synchronous by now.
 */
bool self_check_may_accept_loss(const struct cluster *c)
{
    return identity_may_act(c) && !c->identity->may_have_rival && !witness_recovery_expects_records(c);
}

/* This is saved, because the probe of the next start finds the node at the address that it has now. */
static void note_other_address(struct cluster *c)
{
    struct identity_state *s = c->identity;

    if (!s->is_rolled_back || s->may_have_rival || s->probe.link != CLUSTER_LINK_NONE || s->probe.found_myself)
        return;
    s->may_have_rival = true;
    cluster_changed_durable(c);
}

/* Rule 10. Clones of a whole standby admit each other, so only an active node can tell that the originals have stopped. */
static void note_unseen_address(struct cluster *c)
{
    struct identity_state *s = c->identity;
    const bool has_moved = s->probe.began != 0 && s->probe.link == CLUSTER_LINK_NONE && !s->probe.found_myself;
    const bool is_unseen = node_is_standby(c->myself) && !s->has_met_active_region && (has_moved || s->has_unseen_address);

    if (is_unseen != s->has_unseen_address)
        cluster_changed_durable(c);
    s->has_unseen_address = is_unseen;
}

static bool has_caught_up(const struct cluster *c)
{
    if (!node_is_master(c->myself))
        return c->repl_link_up && c->repl_whole;
    return !node_is_voter(c->myself) || (!c->failover->stepdown.lost && sync_is_electable(c, c->myself));
}

/* ---- The answers of the peers ---- */

struct tally {
    unsigned admitted, refused, duplicate; /* `refused` includes `duplicate` */
    unsigned silent, silent_in_shard;      /* of the peers that are worth waiting for */
    unsigned replicas, absent_members;     /* of this master: those that have admitted it, and those that may yet return */
    unsigned voters;                       /* that have admitted this node, itself included */
};

/* A master and its replicas know most about each other. An old nodes.conf may show a replica in another role. */
static bool is_partner(const struct cluster *c, const struct node *n)
{
    if (node_is_standby(c->myself) || node_is_standby(n))
        return false;
    if (!node_is_voter(c->myself))
        return n == c->myself->master;
    return sync_is_active(c) ? sync_is_electable(c, n) : node_same_shard(n, c->myself);
}

/* Likewise, a failure from before the start may be long over. */
static bool has_failed(const struct cluster *c, const struct node *n)
{
    return node_is(n, NODE_FAIL) && n->fail_time > c->identity->began;
}

static struct tally tally_of(const struct cluster *c)
{
    struct tally t = {.voters = node_is_voter(c->myself)};

    for (size_t i = 1; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];

        t.absent_members += !identity_has_admitted(c, n) && is_partner(c, n) && !node_is(n, NODE_NOADDR);
        if (identity_has_admitted(c, n)) {
            t.replicas += node_is_active_replica(n, c->myself);
            t.admitted += !node_is(n, NODE_PFAIL | NODE_FAIL);
            t.voters += node_is_voter(n);
        } else if (n->identity.answered_at != 0 && c->now - n->identity.answered_at < c->config.node_timeout_ms) {
            t.refused++;
            t.duplicate += n->identity.verdict == IDENTITY_DUPLICATE;
        } else if ((identity_is_tracked(n) || is_partner(c, n) || c->identity->began_alone) && !has_failed(c, n)) {
            t.silent++;
            t.silent_in_shard += is_partner(c, n) || node_is_active_replica(n, c->myself); /* a non-member knows of commits too */
        }
    }
    return t;
}

/* Whether this node reaches enough others to serve or to win a term. */
static bool has_quorum(const struct cluster *c, const struct tally *t)
{
    const struct sync_record *record = sync_is_active(c) ? &c->sync->own->record : NULL;
    unsigned witnesses = 0;

    if (c->identity->began_alone && t->admitted == 0) /* confirmation would erase the evidence */
        return false;
    for (unsigned i = 0; record != NULL && i < record->witness_count; i++)
        witnesses += identity_has_admitted(c, node_find(c, record->witnesses[i]));
    if (record != NULL && 2 * witnesses > record->witness_count)
        return true;
    return node_voters(c) == 0 || (!cluster_is_group(c) && t->voters >= node_quorum(c));
}

void self_check_on_answer(struct cluster *c, struct node *peer, enum identity_verdict verdict)
{
    struct tally t;

    peer->identity.answered_at = c->now;
    peer->identity.verdict = verdict;
    c->identity->has_met_active_region |= verdict == IDENTITY_ADMITTED && !node_is_standby(peer);
    if (verdict != IDENTITY_DUPLICATE)
        return;
    t = tally_of(c);
    if (!c->is_confirmed || t.duplicate > t.admitted)
        give_up_id(c, action_text(c, "another running process, which node %s (%s:%u) knows", peer->id, node_host(c, peer), peer->port));
}

/* A master that lacks sync-min-copies cannot serve anyway, so it loses nothing by waiting for a member that may have more of its log. */
static bool awaits_member(const struct cluster *c, const struct tally *t)
{
    return c->identity->is_checking && node_is_voter(c->myself) && sync_is_on(c) && t->absent_members > 0 &&
           (int)t->replicas + 1 < c->config.sync_min_copies;
}

/* A member may have moved together with this master, and it can take a while until gossip tells either where the other is. */
static bool seeks_member(const struct cluster *c, const struct tally *t)
{
    const struct identity_state *s = c->identity;

    return s->is_checking && !cluster_is_group(c) && node_is_voter(c->myself) && sync_is_on(c) && t->absent_members > 0 &&
           s->probe.began != 0 && !s->probe.found_myself && (s->quorum_at == 0 || c->now - s->quorum_at < c->config.node_timeout_ms);
}

/* A term that it won alone would outrank the record of the members that it has forgotten. */
static bool awaits_strangers(const struct cluster *c)
{
    const struct identity_state *s = c->identity;

    return s->is_checking && s->began_alone && sync_is_active(c) && c->now - s->began < STRANGERS_MS;
}

static void review(struct cluster *c)
{
    struct identity_state *s = c->identity;
    const struct tally t = tally_of(c);
    const bool has_successor = successor_review(c);
    bool has_waited;

    if (s->quorum_at == 0 && s->probe.link == CLUSTER_LINK_NONE && has_quorum(c, &t))
        s->quorum_at = c->now;
    has_waited = s->quorum_at != 0 && c->now - s->quorum_at >= SILENCE_MS;
    if (has_successor != s->has_successor)
        tell_driver(c);
    s->has_successor = has_successor;
    if (s->probe.link != CLUSTER_LINK_NONE || t.refused > 0 || (t.silent_in_shard > 0 && !has_waited))
        return;
    if (has_successor) {
        if (s->handover_at == 0 && s->quorum_at != 0)
            s->handover_at = c->now;
        return;
    }
    if (awaits_member(c, &t) || seeks_member(c, &t) || awaits_strangers(c) || self_check_is_misplaced(c))
        return;
    if (s->is_checking)
        tell_driver(c);
    s->is_checking = false;
    if (t.admitted == 0 && c->node_count > 1) /* the only master is its own quorum, but cannot vouch for itself */
        return;
    if (s->quorum_at != 0 && (t.silent == 0 || has_waited) && (!s->is_rolled_back || has_caught_up(c)) && !c->disk_stalled)
        confirm(c);
}

bool self_check_may_dial(const struct cluster *c, const struct node *n)
{
    return !identity_is_copy(c) && !self_check_is_misplaced(c) && (c->identity->probe.link == CLUSTER_LINK_NONE || identity_is_tracked(n));
}

/* ---- The step ---- */

static bool is_remedy(const struct cluster_command *command)
{
    return command->argc == 1 && ((command->type == CLUSTER_CMD_RESET && slice_is(command->argv[0], "hard")) ||
                                  (command->type == CLUSTER_CMD_FAILOVER && slice_is(command->argv[0], "takeover")));
}

static bool copy_takes_event(struct cluster *c, const struct cluster_event *event)
{
    if (event->type == CLUSTER_EVENT_LINK_ACCEPTED) {
        action_add(c, CLUSTER_CLOSE)->link = event->link;
        return true;
    }
    if (event->type == CLUSTER_EVENT_SYNC || (event->type == CLUSTER_EVENT_REGION && event->region->promotion != NULL) ||
        (event->type == CLUSTER_EVENT_COMMAND && !is_remedy(event->command))) {
        c->reply = (struct cluster_reply){.type = CLUSTER_REPLY_ERROR, .text = "ERR " IDENTITY_COPY_ADVICE};
        return true;
    }
    return false;
}

bool self_check_takes_event(struct cluster *c, const struct cluster_event *event)
{
    struct identity_state *s = c->identity;
    const char *original;

    if (event->type == CLUSTER_EVENT_REPLICATION) {
        s->log = event->replication->log;
        s->log_end = event->replication->offset;
        s->commit = event->replication->commit;
        s->has_replicas = event->replication->has_replicas;
    }
    if (event->link == CLUSTER_LINK_NONE || event->link != s->probe.link)
        return s->is_copy && copy_takes_event(c, event);
    original = address_probe_on_event(c, event);
    if (original != NULL)
        give_up_id(c, original);
    return true;
}

/* The only asynchronous master serves unconfirmed for as long as its replicas are down. */
static bool has_long_served_alone(struct cluster *c)
{
    struct identity_state *s = c->identity;
    const bool is_alone =
        !c->is_confirmed && identity_may_act(c) && !sync_is_active(c) && node_is_voter(c->myself) && c->ok && !c->failover->stepdown.lost;

    if (!is_alone)
        s->alone_since = 0;
    else if (s->alone_since == 0)
        s->alone_since = c->now;
    return is_alone && c->now - s->alone_since > ALONE_MS;
}

/*
 * Rule 5. A master logs expiries and marks while it waits, which could hide a rollback at its next start. So nodes.conf keeps the end of
 * the log that it has found, until it is confirmed or other witnesses have given it a term. The only master may serve before that, and
 * keeps the position until it feeds a replica, which would then seem to be ahead of it. If none returns soon, the writes of an
 * asynchronous master begin to count, so that a replica with a few lost bytes cannot undo the work of days.
 */
static void keep_found(struct cluster *c, bool is_start)
{
    struct identity_state *s = c->identity;
    const bool has_moved_on = has_long_served_alone(c);
    const bool serves = identity_may_act(c) && (sync_is_active(c) ? c->sync->term.phase == TERM_HELD : c->ok);
    const bool has_peer = s->has_replicas || (sync_is_active(c) && !is_only_witness(c));
    const bool waits = c->failover->stepdown.lost || !(c->is_confirmed || (serves && has_peer) || has_moved_on);
    const bool keeps = (is_start || s->keeps_found) && node_is_voter(c->myself) && c->conf_version != 0 && waits;

    if (has_moved_on && s->log_end > s->found.log_position)
        s->found.log_position = s->log_end;
    if (keeps != s->keeps_found)
        cluster_changed_durable(c);
    s->keeps_found = keeps;
}

void self_check_run(struct cluster *c, enum cluster_event_type type)
{
    struct identity_state *s = c->identity;

    if (type == CLUSTER_EVENT_START) {
        s->began = c->now;
        if (s->is_copy)
            action_log(c, LOG_WARNING, "node_is_copy: " IDENTITY_COPY_ADVICE);
        else if (s->is_checking && (cluster_is_group(c) || !s->began_alone))
            address_probe_begin(c);
    }
    if (!node_is_master(c->myself)) /* if it is promoted later, the longer log of its former master has been given up on purpose */
        memset(s->histories, 0, sizeof s->histories);
    if (type == CLUSTER_EVENT_TICK && c->now - s->probe.began >= SILENCE_MS && !c->stood_still) {
        address_probe_end(c);
        if (self_check_is_misplaced(c))
            address_probe_begin(c);
    }
    note_other_address(c);
    note_unseen_address(c);
    if (!c->is_confirmed && !s->is_copy && cluster_features(c) != 0 && (type != CLUSTER_EVENT_MESSAGE || !cluster_is_large(c)))
        review(c);
    keep_found(c, type == CLUSTER_EVENT_START);
    if (identity_status(c) != s->reported)
        cluster_map_changed(c);
    s->reported = identity_status(c);
}
