/*
 * participant.c - a node's part in a promotion or switchover. The coordinator takes part like every other node.
 *
 *     standby node:  IDLE --PREPARE--> PREPARED
 *     active node:   IDLE --PAUSE--> PAUSED --YIELD--> YIELDED
 *
 * (1) A node joins only an attempt with a greater generation than the last one that it joined. Once it has left an attempt, that attempt
 *     can therefore never be committed.
 * (2) A paused node may leave by itself. PREPARED and YIELDED are durable, and end only when the outcome is known.
 */
#include "cluster/bus/link.h"
#include "cluster/bus/message.h"
#include "cluster/failover/election.h"
#include "cluster/failover/failover_state.h"
#include "cluster/model/action.h"
#include "cluster/region/promotion_priv.h"
#include "cluster/region/region_step.h"
#include "cluster/region/removal.h"
#include "cluster/sync/term.h"

/* The core ends the hold on writes. The driver's own limit must never come first. */
enum { HOLD_MS = 24 * 3600 * 1000, HOLD_RENEWAL_MS = 10 * PROMOTION_TIMEOUT_MAX_MS };

const char *participant_stage_name(enum participant_stage stage)
{
    static const char *const names[] = {"idle", "paused", "prepared", "yielded"};

    return names[stage];
}

bool participant_send(struct cluster *c, const struct link *l, const struct attempt_message *m, const struct attempt_report *report)
{
    struct buf text = {0};
    bool sent;

    (void)removal_send_now(c, l); /* the old region discards its list, which a new standby node may not have yet */
    attempt_message_print(m, report, &text);
    sent = message_send_region(c, l, REGION_MESSAGE_PROMOTION, buf_slice(&text));
    buf_free(&text);
    return sent;
}

/* ---- Joining and leaving ---- */

static void set_stage(struct cluster *c, enum participant_stage stage)
{
    struct participant *p = participant_of(c);

    if (p->stage != PARTICIPANT_PAUSED || stage != PARTICIPANT_IDLE) /* the end of a pause needs no disk */
        cluster_changed_durable(c);
    p->stage = stage;
    c->yielded = stage == PARTICIPANT_YIELDED;
    c->region->pinned = stage != PARTICIPANT_IDLE;
    c->state_due = true;
}

static void log_stage(struct cluster *c, const char *stage, const struct attempt_id *id)
{
    action_log(c, LOG_NOTICE, "region_attempt_stage stage=%s generation=%llu coordinator=%s", stage, (unsigned long long)id->generation,
               id->coordinator);
}

bool participant_is_bound(const struct cluster *c, const struct attempt_id *id)
{
    const struct participant *p = participant_of(c);

    for (size_t i = 0; i < p->undecided_count; i++)
        if (attempt_id_equal(&p->undecided[i], id))
            return true;
    return false;
}

static void join(struct cluster *c, const struct attempt_id *id, enum participant_stage stage)
{
    struct participant *p = participant_of(c);

    check(p->undecided_count < UNDECIDED_MAX);
    p->last = *id;
    p->undecided[p->undecided_count++] = *id;
    set_stage(c, stage);
    log_stage(c, participant_stage_name(stage), id);
}

void participant_leave(struct cluster *c, struct attempt_id id)
{
    struct participant *p = participant_of(c);
    size_t kept = 0;

    if (attempt_id_equal(&p->request.id, &id))
        p->has_request = false;
    if (!participant_is_bound(c, &id))
        return;
    for (size_t i = 0; i < p->undecided_count; i++)
        if (!attempt_id_equal(&p->undecided[i], &id))
            p->undecided[kept++] = p->undecided[i];
    p->undecided_count = kept;
    set_stage(c, kept > 0 ? p->stage : PARTICIPANT_IDLE);
    log_stage(c, "abandoned", &id);
}

void participant_abandon(struct cluster *c, struct attempt_id id)
{
    participant_leave(c, id);
    for (size_t i = 1; i < c->node_count; i++)
        if (c->nodes[i]->region[0] != '\0')
            participant_send(c, c->nodes[i]->out, &(struct attempt_message){.type = ATTEMPT_ABANDONED, .id = id}, NULL);
}

void participant_on_generation(struct cluster *c)
{
    struct participant *p = participant_of(c);

    p->undecided_count = 0;
    p->has_request = false;
    p->deferred_at = 0;
    if (c->generation == 0)
        p->last = (struct attempt_id){0};
    set_stage(c, PARTICIPANT_IDLE);
}

/* Rule A6. After a commit the coordinator has a newer generation, so it answers with the activation instead. */
void participant_on_query(struct cluster *c, const struct link *l, const struct attempt_id *id)
{
    if (!participant_is_bound(c, id) && (strcmp(id->coordinator, c->myself->id) == 0 || attempt_id_equal(id, &participant_of(c)->last)))
        participant_send(c, l, &(struct attempt_message){.type = ATTEMPT_ABANDONED, .id = *id}, NULL);
}

/* Asks the coordinator, and all other nodes in turn. */
static void ask_for_outcomes(struct cluster *c)
{
    const struct participant *p = participant_of(c);
    const struct node *next = c->nodes[c->ticks % c->node_count];

    for (size_t i = 0; i < p->undecided_count; i++) {
        const struct attempt_message query = {.type = ATTEMPT_QUERY, .id = p->undecided[i]};
        const struct node *coordinator = node_find(c, query.id.coordinator);

        if (participant_silence_of(c, coordinator) < GONE_AFTER_MS)
            participant_send(c, coordinator->out, &query, NULL);
        if (next != coordinator && next->region[0] != '\0' && participant_silence_of(c, next) < GONE_AFTER_MS)
            participant_send(c, next->out, &query, NULL);
    }
}

/* ---- Requests ---- */

static void answer(struct cluster *c, link_t link, const struct attempt_message *request, enum obstacle obstacle)
{
    const struct attempt_message m = {.type = ATTEMPT_REPORT, .id = request->id, .round = request->round};
    struct attempt_report report;

    participant_report(c, &request->id, &report);
    report.obstacle = obstacle;
    if (link == CLUSTER_LINK_NONE)
        coordinator_on_report(c, c->myself->id, m.round, &report);
    else
        participant_send(c, link_find(c, link), &m, &report);
}

/* Silence is measured from a PING, and the next regular one may be half a node timeout away. */
static void ping_for_survey(struct cluster *c, const struct node *coordinator)
{
    for (size_t i = 1; i < c->node_count; i++) {
        struct node *n = c->nodes[i];
        const bool matters = coordinator == c->myself || strcmp(n->id, participant_of(c)->last.coordinator) == 0 ||
                             (node_is_standby(coordinator) && node_is_standby(c->myself) && !node_is_standby(n));

        if (matters && n->ping_sent == 0 && n->out != NULL && !node_is(n, NODE_HANDSHAKE))
            message_send_ping(c, n->out, CODEC_PING);
    }
}

static enum obstacle obstacle_to(const struct cluster *c, const struct attempt_message *m)
{
    const struct participant *p = participant_of(c);
    const bool may_join = m->type != ATTEMPT_YIELD && m->id.generation > p->last.generation && m->id.generation > c->generation;
    enum obstacle obstacle;

    if ((!may_join && !participant_is_bound(c, &m->id)) || node_is_standby(c->myself) != (m->type == ATTEMPT_PREPARE))
        return OBSTACLE_LEFT;
    obstacle = participant_obstacle(c, &m->id);
    if (obstacle != OBSTACLE_NONE || m->type != ATTEMPT_YIELD || c->yielded || !node_is_voter(c->myself))
        return obstacle;
    return p->has_final_offset && c->repl_offset == p->final_offset ? OBSTACLE_NONE : OBSTACLE_WRITTEN;
}

/* Each of the next three functions returns whether the request can be answered. */
static bool pause_writes(struct cluster *c, const struct attempt_message *m)
{
    struct participant *p = participant_of(c);

    if (!participant_is_bound(c, &m->id)) {
        join(c, &m->id, PARTICIPANT_PAUSED);
        p->pause_end = c->now + (msec_t)m->timeout_ms;
        p->is_still = p->has_final_offset = false;
    }
    if (p->is_still && !p->has_final_offset) {
        p->has_final_offset = true;
        p->final_offset = c->repl_offset;
    }
    return p->has_final_offset || !node_is_voter(c->myself);
}

static bool prepare(struct cluster *c, const struct attempt_message *m)
{
    const struct node *master = c->myself->master;

    if (!participant_is_bound(c, &m->id)) {
        if (m->master[0] != '\0' &&
            (master == NULL || strcmp(master->id, m->master) != 0 || !c->repl_link_up || c->repl_offset < m->offset))
            return false;
        join(c, &m->id, PARTICIPANT_PREPARED);
    }
    return participant_of(c)->is_frozen;
}

static bool yield(struct cluster *c, const struct attempt_message *m)
{
    if (!c->yielded) {
        set_stage(c, PARTICIPANT_YIELDED);
        log_stage(c, "yielded", &m->id);
        election_cancel(c);
        term_end(c, "this node has yielded to the other region");
    }
    return true;
}

static void carry_out(struct cluster *c)
{
    struct participant *p = participant_of(c);
    const struct attempt_message *m = &p->request;
    const enum obstacle obstacle = obstacle_to(c, m);

    if (obstacle == OBSTACLE_NONE && !(m->type == ATTEMPT_PAUSE   ? pause_writes(c, m)
                                       : m->type == ATTEMPT_YIELD ? yield(c, m)
                                                                  : prepare(c, m)))
        return;
    p->has_request = false;
    answer(c, p->link, m, obstacle);
}

void participant_on_request(struct cluster *c, link_t link, const struct attempt_message *m)
{
    struct participant *p = participant_of(c);
    enum obstacle obstacle;

    if (m->type == ATTEMPT_SURVEY) {
        ping_for_survey(c, node_find(c, m->id.coordinator));
        answer(c, link, m, participant_obstacle(c, &m->id));
    } else if ((obstacle = obstacle_to(c, m)) != OBSTACLE_NONE) {
        answer(c, link, m, obstacle);
    } else {
        p->has_request = true;
        p->request = *m;
        p->link = link;
        carry_out(c);
        /* Even a node that has the offset tells its driver, which then knows that the switchover loses no write. */
        if (m->type == ATTEMPT_PREPARE && (m->master[0] != '\0' || (p->has_request && !participant_is_bound(c, &m->id))))
            action_add(c, CLUSTER_OFFSET_WANTED)->offset = m->offset;
    }
}

/* ---- The step ---- */

void participant_run(struct cluster *c, enum cluster_event_type type)
{
    struct participant *p = participant_of(c);

    /* An attempt that this node was coordinating has ended with its process. */
    for (size_t i = p->undecided_count; type == CLUSTER_EVENT_START && i-- > 0;)
        if (strcmp(p->undecided[i].coordinator, c->myself->id) == 0 || region_has_bug(c, REGION_BUG_PROMISE_FORGOTTEN))
            participant_leave(c, p->undecided[i]);
    if (p->has_request)
        carry_out(c);
    if (p->stage == PARTICIPANT_PAUSED && c->now >= p->pause_end)
        participant_leave(c, p->last);
    if (type == CLUSTER_EVENT_TICK)
        ask_for_outcomes(c);
}

/* A planned failover uses the same hold, and neither may end that of the other. */
static void hold_writes(struct cluster *c)
{
    struct participant *p = participant_of(c);

    if (node_is_voter(c->myself) && (p->stage == PARTICIPANT_PAUSED || p->stage == PARTICIPANT_YIELDED)) {
        if (p->held_at == 0 || c->unpause_due || c->now - p->held_at >= HOLD_RENEWAL_MS) {
            action_add(c, CLUSTER_PAUSE)->until_ms = c->now + HOLD_MS;
            p->held_at = c->now;
        }
        c->unpause_due = false;
    } else if (p->held_at != 0) {
        c->unpause_due |= c->failover->manual.replica == NULL;
        p->held_at = 0;
    }
}

void participant_instruct_driver(struct cluster *c)
{
    struct participant *p = participant_of(c);
    struct promotion_action *action;

    hold_writes(c);
    if (p->freeze_sent == (p->stage == PARTICIPANT_PREPARED))
        return;
    p->freeze_sent = !p->freeze_sent;
    p->is_frozen = false;
    action = action_take(c, sizeof *action);
    action->freeze = p->freeze_sent;
    region_add_action(c, (struct region_action){.promotion = action});
}
