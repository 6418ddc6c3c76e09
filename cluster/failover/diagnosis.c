/*
 * diagnosis.c - combines the driver's measurements with what the bus shows.
 *
 * (1) Each node judges itself. Peers only supply evidence that it cannot have: its restarts, and whether its client port is open.
 * (2) A node is isolated only if it hears a majority that does not answer it. If it hears none, failure.c is in charge.
 * (3) Notes are exchanged only between nodes that have the mechanism on. All other nodes count as healthy.
 */
#include "cluster/failover/diagnosis.h"

#include "cluster/bus/link.h"
#include "cluster/bus/message.h"
#include "cluster/failover/ballot.h"
#include "cluster/failover/port_check.h"
#include "cluster/failover/resign.h"
#include "cluster/failover/standing.h"
#include "cluster/model/action.h"
#include "cluster/sync/quorum.h"
#include "cluster/sync/round.h"
#include "cluster/sync/sync_shard.h"

enum {
    CRASH_RESTARTS = 3,
    STABLE_PATIENCES = 2, /* a run that has served for this long ends a series of restarts */
    LATE_PART = 4,        /* of the patience: an answer that takes longer is late */
};

/* ---- Majorities ---- */

typedef bool node_test(const struct cluster *c, const struct node *n, msec_t time);

static bool most_witnesses(const struct cluster *c, const struct sync_record *record, msec_t time, node_test *passes)
{
    unsigned count = 0;

    for (unsigned i = 0; i < record->witness_count; i++) {
        const struct node *n = node_find(c, record->witnesses[i]);

        count += n != NULL && passes(c, n, time);
    }
    return 2 * count > record->witness_count;
}

/* Whether the test holds for the majorities on which a master of this shard depends. */
static bool majority(const struct cluster *c, msec_t time, node_test *passes)
{
    unsigned count = 0;

    if (sync_is_active(c) && !most_witnesses(c, &c->sync->own->record, time, passes))
        return false;
    if (quorum_record(c, c->myself) != NULL)
        return true;
    for (size_t i = 0; i < c->node_count && count < node_quorum(c); i++)
        count += node_is_voter(c->nodes[i]) && passes(c, c->nodes[i], time);
    return count >= node_quorum(c);
}

static bool answers_within(const struct cluster *c, const struct node *n, msec_t late_ms)
{
    return n == c->myself || n->ping_sent == 0 || c->now - n->ping_sent <= late_ms;
}

static bool is_heard(const struct cluster *c, const struct node *n, msec_t late_ms)
{
    return answers_within(c, n, late_ms) ||
           (n->data_received > n->ping_sent + late_ms && c->now - n->data_received < c->config.node_timeout_ms);
}

static bool has_answered_since(const struct cluster *c, const struct node *n, msec_t since)
{
    return n == c->myself || (n->answered >= since && round_reaches(c, n));
}

bool diagnosis_confirm_majority(struct cluster *c, msec_t since)
{
    if (majority(c, since, has_answered_since))
        return true;
    for (size_t i = 1; i < c->node_count; i++) {
        struct node *n = c->nodes[i];

        if (n->out != NULL && n->ping_sent == 0 && n->answered < since &&
            (node_is_voter(n) || (sync_is_active(c) && sync_record_has_witness(&c->sync->own->record, n->id))))
            message_send_ping(c, n->out, CODEC_PING);
    }
    return false;
}

/* ---- The judgement ---- */

static bool is_stable_run(const struct cluster *c, msec_t run_ms)
{
    return run_ms >= STARTUP_DELAY_MS + STABLE_PATIENCES * cluster_patience(c);
}

static bool is_crashing(const struct cluster *c, const struct node *n)
{
    return n->health.restarts >= CRASH_RESTARTS && n->health.last_restart - n->health.first_restart >= cluster_patience(c);
}

unsigned diagnosis_of(const struct cluster *c, const struct node *n)
{
    return node_sickness(n) | (is_crashing(c, n) ? HEALTH_CRASHING : 0);
}

bool diagnosis_is_stalled_alone(const struct cluster *c, const struct node *n)
{
    return (node_sickness(n) & HEALTH_LOG_STALLED) != 0 && c->now - c->failover->diagnosis.proven_at <= cluster_patience(c) / 2;
}

static unsigned found_by_core(const struct cluster *c)
{
    const struct diagnosis *d = &c->failover->diagnosis;
    unsigned causes = 0;

    if (d->seen_crashing && !is_stable_run(c, c->now - d->started))
        causes |= HEALTH_CRASHING;
    if (!node_is_standby(c->myself) && d->unanswered_since != 0 && c->now - d->unanswered_since >= cluster_patience(c))
        causes |= HEALTH_ISOLATED;
    if (port_check_is_blocked(c))
        causes |= HEALTH_PORT_BLOCKED;
    return causes;
}

static void judge(struct cluster *c)
{
    struct diagnosis *d = &c->failover->diagnosis;
    unsigned causes = cluster_patience(c) != 0 ? d->reported | found_by_core(c) : d->reported & HEALTH_DAMAGED;
    char text[HEALTH_TEXT_SIZE];

    if (causes == node_sickness(c->myself))
        return;
    c->myself->health.note.causes = (uint16_t)causes;
    d->changed = c->now;
    cluster_set_disk_stalled(c, (causes & HEALTH_DISK_STALLED) != 0 && (c->planted_bugs & CLUSTER_BUG_NEEDS_DISK) == 0);
    cluster_tell_all(c, NEWS_TICKS);
    action_log(c, causes != 0 ? LOG_WARNING : LOG_NOTICE, "Health of this node changed: %s", health_causes_text(causes, text));
}

void diagnosis_on_replication(struct cluster *c, const struct cluster_replication *r)
{
    struct diagnosis *d = &c->failover->diagnosis;

    d->proven_at = r->proven ? c->now - r->proof_age_ms : 0;
    if (d->reported == r->health)
        return;
    d->reported = r->health;
    judge(c);
}

void diagnosis_tick(struct cluster *c)
{
    struct diagnosis *d = &c->failover->diagnosis;
    msec_t late_ms = cluster_patience(c) / LATE_PART;

    if (cluster_patience(c) == 0 || c->stood_still || majority(c, late_ms, answers_within) || !majority(c, late_ms, is_heard))
        d->unanswered_since = 0;
    else if (d->unanswered_since == 0)
        d->unanswered_since = c->now;
    port_check_tick(c);
    judge(c);
}

struct cluster_health cluster_health(const struct cluster *c)
{
    return (struct cluster_health){
        .causes = node_sickness(c->myself),
        .fenced = resign_is_fenced(c),
        .proof_wanted = c->failover->succession.since != 0,
        .hold_down_ms = resign_hold_down_ms(c),
        .takeovers = c->failover->takeovers,
    };
}

/* ---- Notes ---- */

static void count_restart(struct cluster *c, struct node *n)
{
    struct health_contact *h = &n->health;

    if (h->note.sent != 0 && (c->planted_bugs & CLUSTER_BUG_RESTARTS_IGNORED) == 0) {
        h->last_restart = c->now;
        if (h->restarts++ == 0)
            h->first_restart = c->now;
    }
}

/* A PING to a former process of n is never answered, and says nothing about this node's ability to dial. */
static void renew_link(struct cluster *c, struct node *n)
{
    if (n->health.note.sent == 0 || n->ping_sent == 0)
        return;
    c->failover->diagnosis.unanswered_since = 0;
    if (n->out != NULL && (!n->out->connected || n->out->pongs > 0))
        link_close(c, n->out);
}

/* The two links to a node can overtake each other. The node's clock may also have been set back while it was down. */
static bool is_outdated(const struct cluster *c, const struct health_contact *h, const struct health_note *note)
{
    return note->sent < h->note.sent && (note->started == h->note.started || c->now - h->received < cluster_patience(c));
}

void diagnosis_on_note(struct cluster *c, struct node *n, const struct health_note *note)
{
    struct health_contact *h = &n->health;

    if (!node_share(c, n, CODEC_FEATURE_HEALTH)) {
        h->note = (struct health_note){0};
        h->restarts = 0;
        return;
    }
    if (note->sent == 0 || is_outdated(c, h, note))
        return;
    if (note->started != h->note.started) {
        port_check_on_start(c, n);
        renew_link(c, n);
        if (node_same_shard(n, c->myself))
            count_restart(c, n);
        if (node_same_shard(n, c->myself) || !cluster_is_large(c))
            diagnosis_notify(c, n); /* either run may be too short to wait for the next PING */
    }
    if (is_stable_run(c, note->sent - note->started))
        h->restarts = 0;
    h->note = *note;
    h->received = c->now;
    port_check_on_note(c, n);
    if (node_is_hidden(c, n)) /* what a standby node has seen of this shard does not count */
        return;
    resign_on_note(c, n);
    if ((note->flags & HEALTH_FLAG_CRASHING) != 0) {
        c->failover->diagnosis.seen_crashing = true;
        judge(c);
    }
}

struct health_note diagnosis_note_for(const struct cluster *c, const struct node *n)
{
    struct health_note note = {
        .causes = c->myself->health.note.causes,
        .flags = is_crashing(c, n) ? HEALTH_FLAG_CRASHING : 0,
        .started = c->failover->diagnosis.started,
        .sent = c->now,
    };

    port_check_fill_note(n, &note);
    resign_fill_note(c, n, &note);
    return note;
}

void diagnosis_notify(struct cluster *c, struct node *n)
{
    n->health.note_due = c->failover->diagnosis.notes_due = true;
}

void diagnosis_send_notes(struct cluster *c)
{
    for (size_t i = 1; i < c->node_count && c->failover->diagnosis.notes_due; i++) {
        struct node *n = c->nodes[i];

        if (n->health.note_due && n->out != NULL)
            message_send_ping(c, n->out, CODEC_PONG);
        n->health.note_due = false;
    }
    c->failover->diagnosis.notes_due = false;
}

/* ---- What a sick node leaves undone ---- */

static bool can_save(const struct cluster *c, const struct node *n, msec_t late_ms)
{
    return (node_sickness(n) & (HEALTH_DISK_STALLED | HEALTH_ISOLATED)) == 0 && round_reaches(c, n) && answers_within(c, n, late_ms);
}

bool diagnosis_skips_vote(const struct cluster *c)
{
    unsigned others = 0;

    for (size_t i = 1; i < c->node_count && c->disk_stalled; i++) {
        const struct node *n = c->nodes[i];

        others += node_is_voter(n) && can_save(c, n, cluster_patience(c) / LATE_PART) && !ballot_doubts(c, n);
    }
    return others >= node_quorum(c);
}

bool diagnosis_skips_record(const struct cluster *c, const struct sync_record *record)
{
    /* A master that has resigned has nothing left to serve, and its promise spares the successor the wait for the lease. */
    return c->disk_stalled && !resign_is_fenced(c) && most_witnesses(c, record, cluster_patience(c) / LATE_PART, can_save);
}

bool diagnosis_allows_drop(struct cluster *c, const struct node *member, msec_t since)
{
    if ((c->planted_bugs & CLUSTER_BUG_SICK_DROPS) != 0)
        return true;
    if ((node_sickness(c->myself) & HEALTH_LOG_STALLED) != 0)
        return false; /* it could commit nothing without the member either */
    if (member == NULL || !node_share(c, member, CODEC_FEATURE_HEALTH))
        return true;
    if (member->master != c->myself || node_is(member, NODE_NOFAILOVER) || !round_reaches(c, member) || diagnosis_of(c, member) != 0)
        return true; /* it could not take over anyway */
    return health_grade_of(node_sickness(c->myself)) != HEALTH_GRADE_UNABLE && port_check_confirm(c, since);
}
