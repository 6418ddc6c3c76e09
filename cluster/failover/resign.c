/*
 * resign.c - the offer of a healthy replica, and its acceptance by a sick master.
 *
 * (1) A master gives up nothing before it has an offer, so one without a better copy keeps serving what it can.
 * (2) A replica offers only with a proof that began after it heard of the sickness. A fault that strikes all nodes yields none.
 * (3) An acceptance is valid for GRANT_MS from the offer, on the replica's clock. The master's fence begins before and ends after that.
 * (4) Each handover adds to the shard's penalty, which delays the next one for the same cause and shrinks while the master is healthy.
 */
#include "cluster/failover/resign.h"

#include "cluster/bus/message.h"
#include "cluster/failover/diagnosis.h"
#include "cluster/failover/election.h"
#include "cluster/failover/manual.h"
#include "cluster/failover/standing.h"
#include "cluster/failover/stepdown.h"
#include "cluster/group/contact.h"
#include "cluster/model/action.h"
#include "cluster/sync/sync_shard.h"

enum {
    GRANT_MS = STARTUP_DELAY_MS * 9 / 10, /* a master that restarts forgets its fence, but does not serve for this long */
    ATTEMPT_MS = 6000,                    /* a little more than a planned failover may take */
    RETRY_DOUBLINGS_MAX = 6,
    PLANNED_PART = 2, /* of the patience: the time for a planned failover, before force is used */
    SHORT_PART = 4,   /* of the patience: the wait for a better offer, for more of the stream, or for news of the master */
    PROOF_PARTS = 2,  /* such parts may pass between the start of one proof and the end of the next */
    PENALTY_PATIENCES = 10,
    STRIKES_MAX = 3,
    BUSY_TICKS = 3, /* a stream that has grown in this many ticks carries more than keepalives */
};

/* Damage alone needs no offer: it is certain and does not follow the role, so stepdown.c hands over to older versions too. */
static unsigned reasons_to_replace(const struct cluster *c, const struct node *master)
{
    return c->replication && cluster_patience(c) != 0 && node_is_voter(master) ? diagnosis_of(c, master) & ~(unsigned)HEALTH_DAMAGED : 0;
}

static msec_t short_ms(const struct cluster *c)
{
    return cluster_patience(c) / SHORT_PART;
}

/* ---- The hold-down ---- */

static msec_t strike_ms(const struct cluster *c)
{
    return PENALTY_PATIENCES * cluster_patience(c);
}

static void set_penalty(struct cluster *c, msec_t ms, unsigned causes)
{
    msec_t most_ms = (c->planted_bugs & CLUSTER_BUG_NO_HOLD_DOWN) != 0 ? 0 : STRIKES_MAX * strike_ms(c);

    c->failover->penalty_ms = ms < 0 ? 0 : ms < most_ms ? ms : most_ms;
    c->failover->penalty_causes = c->failover->penalty_ms > 0 ? c->failover->penalty_causes | causes : 0;
}

msec_t resign_hold_down_ms(const struct cluster *c)
{
    const struct succession *s = &c->failover->succession;
    msec_t wait_ms = cluster_patience(c);

    if (s->since == 0 || (s->causes & c->failover->penalty_causes) == 0)
        return 0;
    for (msec_t strikes = 0; strikes < STRIKES_MAX && strikes * strike_ms(c) < c->failover->penalty_ms; strikes++)
        wait_ms *= 4;
    return s->since + wait_ms > c->now ? s->since + wait_ms - c->now : 0;
}

void resign_on_takeover(struct cluster *c)
{
    const struct succession *s = &c->failover->succession;

    if (!s->has_offered)
        return;
    c->failover->takeovers++;
    set_penalty(c, c->failover->penalty_ms + strike_ms(c), s->causes);
}

/* ---- The replica ---- */

/* A group's master promises nothing to a node that it cannot find at a listed address, so the handover would only fence it. */
static bool has_moved_in_group(const struct cluster *c)
{
    const struct node *master = c->myself->master;
    const struct hello *h = cluster_is_group(c) ? contact_hello_of(c, master) : NULL;

    return h != NULL && h->list != c->group->list && master->in == NULL;
}

/* A replica that was sick or slow itself must stay well for a patience. The master may be about to recover from the same fault. */
static bool has_proof(struct cluster *c)
{
    struct succession *s = &c->failover->succession;
    const struct diagnosis *d = &c->failover->diagnosis;

    if ((c->planted_bugs & CLUSTER_BUG_NO_PROOF) != 0)
        return true;
    if (c->now - (d->proven_at > s->since ? d->proven_at : s->since) > PROOF_PARTS * short_ms(c) + CLUSTER_TICK_MS || has_moved_in_group(c))
        s->doubted = c->now;
    return d->proven_at >= s->since && c->now - s->doubted >= cluster_patience(c) && c->now - d->changed >= cluster_patience(c);
}

/* An asynchronous replica that lacks some of its master's writes gets one more patience to reconnect. */
static bool awaits_link(const struct cluster *c)
{
    return !sync_is_active(c) && !c->repl_link_up && c->repl_offset < c->myself->master->repl_offset &&
           c->now - c->failover->succession.since < cluster_patience(c);
}

static bool can_offer(struct cluster *c)
{
    bool is_proven = has_proof(c);

    return node_sickness(c->myself) == 0 && election_is_eligible(c) && resign_hold_down_ms(c) == 0 &&
           diagnosis_confirm_majority(c, c->failover->succession.since) && is_proven && (c->failover->succession.offers || !awaits_link(c));
}

/* A member has every acknowledged write. Any other replica first takes what the fenced master can still send. */
static bool has_caught_up(struct cluster *c)
{
    struct succession *s = &c->failover->succession;

    if (s->target < s->master->repl_offset)
        s->target = s->master->repl_offset;
    if (s->advanced == 0 || s->offset != c->repl_offset) {
        s->advanced = c->now;
        s->offset = c->repl_offset;
    }
    return sync_is_active(c) || !c->repl_link_up || c->repl_offset >= s->target || c->now - s->advanced >= short_ms(c) ||
           c->now - s->advanced >= GRANT_MS / 2;
}

static void use_acceptance(struct cluster *c)
{
    struct succession *s = &c->failover->succession;
    msec_t accepted = s->master->health.note.accepted;

    if (accepted < s->since || accepted > c->now || c->now >= accepted + GRANT_MS)
        s->advanced = 0;
    else if (c->failover->manual.resigned || has_caught_up(c))
        manual_succeed(c, accepted + GRANT_MS);
}

static void run_replica(struct cluster *c)
{
    struct succession *s = &c->failover->succession;
    struct node *master = c->myself->master;
    unsigned causes = master != NULL && !node_is_standby(c->myself) ? reasons_to_replace(c, master) : 0;
    bool offered = s->offers;
    char text[HEALTH_TEXT_SIZE];

    if (s->since != 0 && (causes == 0 || master != s->master)) /* a handover that is under way still counts */
        *s = (struct succession){.has_offered = s->has_offered, .causes = s->causes};
    if (causes == 0) {
        s->has_offered &= c->failover->manual.end != 0;
        return;
    }
    if (s->since == 0) {
        *s = (struct succession){.master = master, .since = c->now, .causes = causes};
        action_log(c, LOG_WARNING, "Master %s is unhealthy (%s). The hold-down is %lld ms", master->id, health_causes_text(causes, text),
                   (long long)resign_hold_down_ms(c));
    }
    s->causes = causes;
    s->offers = can_offer(c);
    s->has_offered |= s->offers;
    if (s->offers != offered)
        diagnosis_notify(c, master);
    if (s->offers)
        use_acceptance(c);
}

/* ---- The master ---- */

static bool has_offer(const struct cluster *c, const struct node *n)
{
    return n != NULL && n->master == c->myself && (n->health.note.flags & HEALTH_FLAG_OFFER) != 0 &&
           c->now - n->health.received < GRANT_MS && sync_is_electable(c, n);
}

/* The replica with the newest data among those that offer. NULL if there is none, or if a better one may be about to offer. */
static struct node *choose_successor(struct cluster *c)
{
    struct resignation *r = &c->failover->resignation;
    struct node *best = NULL;
    uint64_t newest = 0;

    for (size_t i = 1; i < c->node_count; i++) {
        struct node *n = c->nodes[i];

        if (!node_is_active_replica(n, c->myself) || c->now < n->health.retry_at)
            continue;
        if (has_offer(c, n) && (best == NULL || n->repl_offset > best->repl_offset))
            best = n;
        if (node_sickness(n) == 0 && !node_is(n, NODE_PFAIL | NODE_FAIL | NODE_NOFAILOVER) && n->repl_offset > newest)
            newest = n->repl_offset;
    }
    if (best == NULL || r->first_offer == 0)
        r->first_offer = best != NULL ? c->now : 0;
    return best != NULL && (sync_is_active(c) || best->repl_offset >= newest || c->now - r->first_offer >= short_ms(c)) ? best : NULL;
}

static bool can_pause(const struct cluster *c)
{
    return c->ok && (node_sickness(c->myself) & (HEALTH_STALLED | HEALTH_ISOLATED)) == 0;
}

/* Force can lose writes of an asynchronous shard. It is not used while the master still serves clients that the successor would fail. */
static bool may_force(const struct cluster *c, const struct node *successor)
{
    const struct resignation *r = &c->failover->resignation;

    if (sync_is_active(c))
        return true;
    if (health_grade_of(node_sickness(c->myself)) != HEALTH_GRADE_UNABLE)
        return false;
    return !can_pause(c) || r->busy_ticks < BUSY_TICKS || successor->repl_offset > r->first_offset;
}

static void begin_attempt(struct cluster *c, struct node *successor)
{
    struct resignation *r = &c->failover->resignation;

    memcpy(r->successor, successor->id, sizeof r->successor);
    r->force_at = c->now;
    r->first_offer = 0;
    if (can_pause(c) && (successor->health.note.flags & HEALTH_FLAG_STREAMING) != 0 &&
        stepdown_hand_over(c, successor, "is unhealthy") == NULL)
        r->force_at += cluster_patience(c) / PLANNED_PART;
    else if (!may_force(c, successor))
        r->force_at = 0;
}

/* Each attempt interrupts what the master can still serve, so they become rarer. */
static void end_attempt(struct cluster *c, struct node *successor)
{
    struct resignation *r = &c->failover->resignation;

    if (successor != NULL)
        successor->health.retry_at = c->now + (cluster_patience(c) << r->failures);
    r->failed_causes = node_sickness(c->myself);
    r->failures += r->failures < RETRY_DOUBLINGS_MAX;
    r->force_at = 0;
}

static void accept_offer(struct cluster *c, struct node *successor)
{
    struct resignation *r = &c->failover->resignation;
    bool was_fenced = r->fenced_until != 0;
    char text[HEALTH_TEXT_SIZE];

    r->accepted = successor->health.note.sent;
    /* After one more node timeout, this node has either heard from a majority or lost its lease (state.c). */
    r->fenced_until = c->now + STARTUP_DELAY_MS + c->config.node_timeout_ms;
    if (was_fenced)
        return;
    r->fenced_at = c->now;
    r->may_tell = sync_is_active(c);
    action_add(c, CLUSTER_FENCE)->ok = !resign_is_fenced(c);
    action_log(c, LOG_WARNING, "Resigning in favor of replica %s, because this master is unhealthy (%s)", successor->id,
               health_causes_text(node_sickness(c->myself), text));
    diagnosis_notify(c, successor);
    c->state_due = true;
}

static void review_fence(struct cluster *c, const struct node *successor)
{
    struct resignation *r = &c->failover->resignation;
    bool has_lapsed = successor != NULL && successor->master == c->myself && successor->health.note.sent > r->accepted + GRANT_MS;

    if (r->fenced_until == 0 || (node_is_master(c->myself) && c->now < r->fenced_until && !has_lapsed))
        return;
    if (node_is_master(c->myself))
        action_log(c, LOG_WARNING, "Replica %s has not taken over. This node remains the master", r->successor);
    r->fenced_until = r->accepted = 0;
    c->unfence_due = c->state_due = true;
}

/* Failed attempts do not delay the handover for another sickness. */
static void forget_failures(struct cluster *c)
{
    for (size_t i = 1; i < c->node_count; i++)
        c->nodes[i]->health.retry_at = 0;
    c->failover->resignation.failures = 0;
}

static void run_master(struct cluster *c)
{
    struct resignation *r = &c->failover->resignation;
    bool is_sick = reasons_to_replace(c, c->myself) != 0 && !c->failover->stepdown.lost;
    struct node *successor;

    if (r->failures > 0 && r->failed_causes != node_sickness(c->myself))
        forget_failures(c);
    if (!is_sick) {
        r->force_at = r->first_offer = 0;
    } else if (r->force_at == 0 && r->fenced_until == 0 && (c->failover->manual.end == 0 || !can_pause(c)) &&
               (successor = choose_successor(c)) != NULL) {
        begin_attempt(c, successor);
    }
    if (r->force_at == 0 && r->fenced_until == 0)
        return;
    successor = node_find(c, r->successor);
    if (r->force_at != 0 && (!has_offer(c, successor) || c->now - r->force_at > ATTEMPT_MS))
        end_attempt(c, successor);
    else if (r->force_at != 0 && c->now >= r->force_at && successor->health.note.sent != r->accepted && may_force(c, successor))
        accept_offer(c, successor);
    review_fence(c, successor);
}

/* ---- Events ---- */

void resign_run(struct cluster *c)
{
    run_master(c);
    run_replica(c);
}

void cluster_note_mark(struct cluster *c, size_t bytes)
{
    c->failover->resignation.mark_bytes += bytes;
}

/* Notes whether clients still write to this master, from the first sign of a fault on. */
static void watch_stream(struct cluster *c)
{
    struct resignation *r = &c->failover->resignation;
    uint64_t growth = c->repl_offset - r->last_offset, marks = growth < r->mark_bytes ? growth : r->mark_bytes;

    r->mark_bytes -= marks;
    if (node_sickness(c->myself) == 0 && c->failover->port_check.failing_since == 0) {
        r->first_offset = c->repl_offset;
        r->busy_ticks = 0;
    } else if (growth > marks && r->busy_ticks < BUSY_TICKS) {
        r->busy_ticks++;
    }
    r->last_offset = c->repl_offset;
}

/* The successor of an asynchronous master needs its final offset, which only a report from after the fence has. */
static void tell_final_offset(struct cluster *c)
{
    struct resignation *r = &c->failover->resignation;
    struct node *successor;

    if (r->fenced_until == 0 || r->may_tell || c->now - r->fenced_at < CLUSTER_TICK_MS / 2)
        return;
    r->may_tell = true;
    successor = node_find(c, r->successor);
    if (successor != NULL)
        diagnosis_notify(c, successor);
}

void resign_tick(struct cluster *c)
{
    const struct node *master = c->myself->master != NULL ? c->myself->master : c->myself;

    watch_stream(c);
    tell_final_offset(c);
    if (node_sickness(master) == 0 && master->health.restarts == 0)
        set_penalty(c, c->failover->penalty_ms - CLUSTER_TICK_MS, 0);
    /* A master that cannot dial can only answer. */
    if (master->out != NULL && master->ping_sent == 0 && node_share(c, master, CODEC_FEATURE_HEALTH) &&
        (c->failover->succession.offers || c->now - master->health.received >= short_ms(c)))
        message_send_ping(c, master->out, CODEC_PING);
}

void resign_on_note(struct cluster *c, const struct node *n)
{
    const struct health_note *note = &n->health.note;

    /* Without the margin, two nodes would keep undoing each other's countdown. */
    if (note->penalty_ms > c->failover->penalty_ms + cluster_patience(c) + CLUSTER_TICK_MS && node_same_shard(n, c->myself))
        set_penalty(c, note->penalty_ms, note->penalty_causes);
}

void resign_fill_note(const struct cluster *c, const struct node *to, struct health_note *note)
{
    const struct failover_state *f = c->failover;

    note->penalty_ms = f->penalty_ms;
    note->penalty_causes = (uint16_t)f->penalty_causes;
    if (f->succession.offers && to == f->succession.master && to == c->myself->master)
        note->flags |= HEALTH_FLAG_OFFER | (c->repl_link_up ? HEALTH_FLAG_STREAMING : 0);
    if (f->resignation.accepted != 0 && f->resignation.may_tell && strcmp(to->id, f->resignation.successor) == 0)
        note->accepted = f->resignation.accepted;
}
