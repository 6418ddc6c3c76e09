/*
 * spread.c - decides when the next step of spread_plan.h is taken.
 *
 * (1) There is no coordinator. Every master makes the same plan, and only the master that it names acts. That master waits until the step
 *     and the current epoch have been unchanged for a node timeout, so shards move one after another.
 * (2) Any node can pause all masters. A pause is sent as the time that is left, so it outlasts a node that stops and still comes to an end.
 * (3) A master waits twice as long after each attempt. A replica that fails whenever it is promoted is therefore tried ever more rarely.
 */
#include "cluster/placement/spread.h"

#include "cluster/failover/stepdown.h"
#include "cluster/model/action.h"
#include "cluster/ownership/ownership_state.h"
#include "cluster/placement/repair_pause.h"
#include "cluster/placement/spread_plan.h"
#include "cluster/placement/survey.h"
#include "cluster/region/coverage.h"
#include "cluster/sync/roster.h"
#include "cluster/sync/round.h"
#include "cluster/sync/sync_shard.h"

#include <stdlib.h>

enum {
    PLAN_TICKS = 5,
    PLAN_TICKS_LARGE = 20,
    MOVE_PAUSE_TIMEOUTS = 2,  /* bridges the gaps between the moves of a resharding */
    STOP_PAUSE_TIMEOUTS = 20, /* bridges the gaps between the stops of a rolling restart */
    RETRY_TIMEOUTS = 4,
    RETRY_MIN_MS = 10000, /* a planned failover that fails holds writes for half of this */
    RETRY_DOUBLINGS_MAX = 6,
};

/* ---- Pauses ---- */

static void pause_for(struct cluster *c, msec_t duration_ms)
{
    if (c->failover->spread.pause_end < c->now + duration_ms)
        c->failover->spread.pause_end = c->now + duration_ms; /* the change of role saves it */
}

void spread_on_failover_command(struct cluster *c)
{
    if (!node_is(c->myself->master, NODE_PFAIL | NODE_FAIL)) /* otherwise it is a repair, and no choice of a place */
        pause_for(c, c->config.spread_pause_ms);
}

void spread_on_leaving(struct cluster *c)
{
    msec_t duration_ms = STOP_PAUSE_TIMEOUTS * c->config.node_timeout_ms;

    if (node_is_voter(c->myself))
        pause_for(c, duration_ms < c->config.spread_pause_ms ? duration_ms : c->config.spread_pause_ms);
}

static void end_own_pause(struct cluster *c)
{
    if (c->failover->spread.pause_end != 0)
        cluster_changed(c);
    c->failover->spread.pause_end = 0;
}

static void update_own_pause(struct cluster *c)
{
    const struct node *me = c->myself;
    struct spread *s = &c->failover->spread;
    unsigned moving = c->migrating_count + c->importing_count + c->offered_count + c->ownership->arriving_count + me->open_count;

    if (moving > 0 && node_is_master(me))
        s->moving_until = c->now + MOVE_PAUSE_TIMEOUTS * c->config.node_timeout_ms;
    if (s->pause_end > c->now + c->config.spread_pause_ms) /* the directive was lowered, or the clock was set back */
        s->pause_end = c->now + c->config.spread_pause_ms;
    if (s->pause_end <= c->now)
        end_own_pause(c);
}

/* The masters are spread, so there is no choice of an operator to protect. Nodes that are up find that out by themselves. */
static void end_pauses(struct cluster *c)
{
    if (c->failover->manual.end == 0 && !c->failover->stepdown.leaving)
        end_own_pause(c);
    for (size_t i = 1; i < c->node_count; i++)
        if (node_is(c->nodes[i], NODE_FAIL))
            c->nodes[i]->spread_pause_end = 0;
}

/* ---- Gossip ---- */

static bool is_ready_replica(const struct cluster *c)
{
    return c->myself->master != NULL && c->repl_whole && c->repl_link_up && !c->config.replica_no_failover &&
           node_sickness(c->myself) == 0 && !node_is_standby(c->myself) && sync_is_electable(c, c->myself);
}

static bool is_movable(const struct cluster *c)
{
    const struct spread *s = &c->failover->spread;

    if (!c->config.spread_masters || !c->replication || c->failover->stepdown.leaving || (sync_is_active(c) && !sync_is_on(c)))
        return false;
    if (!node_is_master(c->myself))
        return s->ready_since != 0 && c->now - s->ready_since >= c->config.node_timeout_ms;
    return c->now >= s->retry_at && node_sickness(c->myself) == 0 && (!sync_is_active(c) || roster_is_leading(c));
}

static void update_own_flags(struct cluster *c)
{
    struct spread *s = &c->failover->spread;

    if (!is_ready_replica(c))
        s->ready_since = 0;
    else if (s->ready_since == 0)
        s->ready_since = c->now;
    c->myself->placement = (s->ready_since != 0 ? CODEC_PLACEMENT_READY : 0) | (is_movable(c) ? CODEC_PLACEMENT_MOVABLE : 0) |
                           (c->config.repair ? CODEC_PLACEMENT_REPAIRS : 0) | (coverage_is_available(c) ? CODEC_PLACEMENT_AVAILABLE : 0);
}

void spread_on_follow(struct cluster *c)
{
    update_own_flags(c);
}

struct codec_placement spread_note(const struct cluster *c)
{
    const msec_t ends[] = {c->failover->spread.pause_end, c->failover->spread.moving_until, c->failover->manual.end};
    struct codec_placement note = {.flags = c->myself->placement, .repair = repair_pause_note(c)};

    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++)
        if (ends[i] - c->now > note.pause_ms)
            note.pause_ms = ends[i] - c->now < UINT32_MAX ? (uint32_t)(ends[i] - c->now) : UINT32_MAX;
    return note;
}

void spread_on_note(struct cluster *c, struct node *sender, const struct codec_placement *note)
{
    sender->placement = note->flags;
    sender->spread_pause_end = c->now + note->pause_ms;
    repair_pause_on_note(c, &note->repair);
}

/* ---- Acting ---- */

/* A master without the feature would not report its slot moves or its operator's failovers. */
static bool is_calm(const struct cluster *c)
{
    for (size_t i = 1; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];

        if (n->spread_pause_end > c->now && !node_is_standby(n))
            return false;
        if (node_is_voter(n) && (!round_reaches(c, n) || node_is(n, NODE_FAIL) || !node_share(c, n, CODEC_FEATURE_PLACEMENT)))
            return false;
    }
    return c->ok && spread_note(c).pause_ms == 0;
}

static void count_attempt(struct cluster *c)
{
    struct spread *s = &c->failover->spread;
    msec_t wait_ms = RETRY_TIMEOUTS * c->config.node_timeout_ms;

    if (wait_ms < RETRY_MIN_MS)
        wait_ms = RETRY_MIN_MS;
    if (c->now - s->retry_at > wait_ms << RETRY_DOUBLINGS_MAX)
        s->doublings = 0;
    s->retry_at = c->now + (wait_ms << s->doublings);
    s->doublings += s->doublings < RETRY_DOUBLINGS_MAX;
}

static void hand_over(struct cluster *c, const struct topology *t, const struct spread_plan *plan)
{
    struct node *replica = c->nodes[plan->replica];
    const char *refusal = "the replica lags behind";
    struct buf reason = {0};

    buf_append_str(&reason, "is spreading the votes, of which ");
    topology_print_domain(&t->nodes[plan->crowded], plan->level, &reason);
    buf_append_str(&reason, " holds half or more");
    buf_append_byte(&reason, '\0');
    if (replica->repl_offset >= c->failover->spread.step.offset)
        refusal = stepdown_hand_over(c, replica, (const char *)reason.data);
    if (refusal != NULL)
        action_log(c, LOG_NOTICE, "Cannot hand over to %.40s in order to spread the masters: %s", replica->id, refusal);
    buf_free(&reason);
    count_attempt(c);
}

static void follow_plan(struct cluster *c, const struct topology *t, const struct spread_plan *plan)
{
    struct spread_step *step = &c->failover->spread.step;
    const struct node *replica = plan->replica != TOPOLOGY_NONE ? c->nodes[plan->replica] : NULL;

    if (replica == NULL || replica->master != c->myself || !is_calm(c)) {
        *step = (struct spread_step){0};
    } else if (strcmp(step->replica, replica->id) != 0 || step->epoch != c->current_epoch) {
        *step = (struct spread_step){.since = c->now, .epoch = c->current_epoch, .offset = c->repl_offset};
        memcpy(step->replica, replica->id, sizeof step->replica);
    } else if (c->now - step->since >= c->config.node_timeout_ms) {
        hand_over(c, t, plan);
    }
}

void spread_tick(struct cluster *c)
{
    struct spread_plan plan;
    struct topology t;

    update_own_pause(c);
    update_own_flags(c);
    if (c->ticks % (cluster_is_large(c) ? PLAN_TICKS_LARGE : PLAN_TICKS) != 0)
        return;
    t = survey_topology(c);
    plan = spread_plan_make(&t);
    if (plan.crowded == TOPOLOGY_NONE)
        end_pauses(c);
    follow_plan(c, &t, &plan);
    free(t.nodes);
}
