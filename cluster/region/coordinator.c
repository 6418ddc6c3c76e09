/*
 * coordinator.c - drives one promotion or switchover, on the node that got the command. It is a two-phase commit with presumed abort.
 *
 *     promotion:   SURVEYING --------------> PREPARING ---------------> commit
 *     switchover:  SURVEYING --> PAUSING --> PREPARING --> YIELDING --> commit
 *
 * (1) The survey changes nothing. The nodes that answer it are the members, and every later round needs all members that it asks.
 * (2) This node joins before it asks anybody else, so it never proposes a generation twice.
 * (3) Only the commit is saved. A restart before it abandons the attempt.
 * (4) A round begins in the step that completes the previous one. Time matters only for repeating requests and for giving up.
 */
#include <stdio.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "cluster/model/action.h"
#include "cluster/region/adoption.h"
#include "cluster/region/promotion_priv.h"

enum {
    SURVEY_MS = 5000, /* the patience with an obstacle that may pass, and with a node that is connected but silent */
    SURVEY_AGAIN_MS = 100,
    PREPARE_MS = 10000,
    ASK_AGAIN_MS = 500,
    FORCED_LEAP = 100,
};

static const char *kind_name(const struct attempt *a)
{
    return a->is_switchover ? "switchover" : "promotion";
}

/* ---- The end ---- */

static void finish(struct cluster *c, enum promotion_phase outcome)
{
    struct attempt *a = attempt_of(c);

    a->phase = outcome;
    if (a->is_plan)
        attempt_plan_print(c, a, &a->plan);
    else if (outcome == PROMOTION_FAILED)
        action_log(c, LOG_WARNING, "region_attempt_failed kind=%s reason=\"%s\"", kind_name(a), a->error);
    else
        action_log(c, LOG_WARNING, "region_attempt_done kind=%s generation=%llu", kind_name(a), (unsigned long long)c->generation);
    activation_fini(&a->activation);
    free(a->peers);
    a->peers = NULL;
    a->peer_count = 0;
}

static void give_up(struct cluster *c)
{
    finish(c, PROMOTION_FAILED);
    if (attempt_of(c)->id.generation != 0)
        participant_abandon(c, attempt_of(c)->id);
}

void coordinator_fail(struct cluster *c, const char *error)
{
    snprintf(attempt_of(c)->error, PROMOTION_TEXT_SIZE, "%s", error);
    give_up(c);
}

/* The operator's wish is also fulfilled if another attempt has activated the region. */
void coordinator_on_generation(struct cluster *c)
{
    struct attempt *a = attempt_of(c);
    const bool is_fulfilled = !a->is_plan && strcmp(region_active(c), a->region) == 0;

    if (!promotion_phase_is_running(a->phase))
        return;
    snprintf(a->error, sizeof a->error, "%s", is_fulfilled ? "" : "TRYAGAIN The generation has changed meanwhile");
    finish(c, is_fulfilled ? PROMOTION_DONE : PROMOTION_FAILED);
}

/* ---- Rounds ---- */

static struct attempt_message request_for(const struct cluster *c, const struct attempt *a, const struct attempt_peer *p)
{
    static const enum attempt_message_type types[] = {
        [PROMOTION_SURVEYING] = ATTEMPT_SURVEY,
        [PROMOTION_PAUSING] = ATTEMPT_PAUSE,
        [PROMOTION_PREPARING] = ATTEMPT_PREPARE,
        [PROMOTION_YIELDING] = ATTEMPT_YIELD,
    };
    struct attempt_message m = {.type = types[a->phase], .id = a->id, .round = a->round, .timeout_ms = (uint64_t)a->timeout_ms};

    if (m.type == ATTEMPT_PREPARE && a->is_switchover && p->is_candidate && !region_has_bug(c, REGION_BUG_NO_CATCH_UP)) {
        memcpy(m.master, p->report.master, sizeof m.master);
        m.offset = attempt_find_peer(a, m.master)->report.offset;
    }
    return m;
}

static void ask(struct cluster *c, const struct attempt *a, struct attempt_peer *p, const struct node *n)
{
    const link_t link = n->out != NULL ? n->out->id : CLUSTER_LINK_NONE;
    struct attempt_message m;

    if (p->asked_at != 0 && p->asked_on == link && c->now - p->asked_at < ASK_AGAIN_MS)
        return;
    m = request_for(c, a, p);
    if (n == c->myself)
        participant_on_request(c, CLUSTER_LINK_NONE, &m);
    else if (!participant_send(c, n->out, &m, NULL))
        return;
    p->asked_on = link;
    p->asked_at = c->now;
}

static void begin_round(struct cluster *c, struct attempt *a, enum promotion_phase phase)
{
    a->phase = phase;
    a->round++;
    a->round_began = c->now;
    a->retry_at = 0;
    for (struct attempt_peer *p = a->peers; p < a->peers + a->peer_count; p++) {
        p->is_member &= phase != PROMOTION_SURVEYING;
        p->is_awaited = phase == PROMOTION_SURVEYING || (p->is_member && p->is_standby == (phase == PROMOTION_PREPARING));
        p->asked_at = 0;
    }
}

void coordinator_on_report(struct cluster *c, const char *sender, uint64_t round, const struct attempt_report *report)
{
    struct attempt *a = attempt_of(c);
    struct attempt_peer *p = attempt_find_peer(a, sender);
    const bool takes_part = p != NULL && (a->is_switchover || p->is_standby);

    /* A promotion does not wait for the active region, but any answer from there counts. */
    if (p == NULL || (takes_part && (round != a->round || !p->is_awaited)))
        return;
    p->report = *report;
    p->has_report = true;
    p->is_awaited = false;
    if (a->phase == PROMOTION_SURVEYING)
        p->is_member = takes_part && report->obstacle != OBSTACLE_STALLED;
}

static bool survey_waits_for(const struct cluster *c, const struct attempt *a, const struct attempt_peer *p, const struct node *n)
{
    bool seems_alive;

    if (n == NULL || n->region[0] == '\0' || (!a->is_switchover && !p->is_standby) || c->now - a->round_began >= SURVEY_MS)
        return false;
    seems_alive = n->out != NULL && n->out->connected && !node_is(n, NODE_PFAIL | NODE_FAIL);
    return participant_silence_of(c, n) < (seems_alive ? SURVEY_MS : GONE_AFTER_MS);
}

/* Sends the requests that are due. Returns a member that has refused, or else a node whose answer is missing, or NULL. */
static const struct attempt_peer *continue_round(struct cluster *c, struct attempt *a)
{
    const struct attempt_peer *missing = NULL;

    for (struct attempt_peer *p = a->peers; p < a->peers + a->peer_count; p++) {
        const struct node *n = p->is_awaited ? node_find(c, p->id) : NULL;

        if (n != NULL && n->region[0] != '\0')
            ask(c, a, p, n);
        if (a->phase != PROMOTION_SURVEYING && p->is_member && p->report.obstacle != OBSTACLE_NONE)
            return p;
        if (p->is_awaited && (a->phase != PROMOTION_SURVEYING || survey_waits_for(c, a, p, n)))
            missing = p;
    }
    return missing;
}

/* Rule A3. Without a majority, some promises may be unknown. Each node then skips a different number of generations. */
static uint64_t next_generation(const struct cluster *c, const struct attempt *a)
{
    uint64_t last = c->generation, rank = 1;

    for (const struct attempt_peer *p = a->peers; p < a->peers + a->peer_count; p++) {
        last = p->report.promised > last ? p->report.promised : last;
        rank += p->is_standby && strcmp(p->id, c->myself->id) < 0;
    }
    if (!attempt_has_majority(a, true))
        last += FORCED_LEAP * rank;
    return last + 1 + (last - c->generation) % 2;
}

static void propose(struct cluster *c, struct attempt *a)
{
    const uint64_t generation = next_generation(c, a);

    if (generation > CODEC_GENERATION_MAX) {
        coordinator_fail(c, "ERR All generation numbers are used up");
        return;
    }
    a->id.generation = generation;
    a->deadline = c->now + (a->is_switchover ? a->timeout_ms : PREPARE_MS);
    begin_round(c, a, a->is_switchover ? PROMOTION_PAUSING : PROMOTION_PREPARING);
}

static void complete_round(struct cluster *c, struct attempt *a)
{
    const enum attempt_verdict verdict = attempt_check(c, a);

    if (verdict == ATTEMPT_RETRY && a->phase == PROMOTION_SURVEYING && c->now < a->deadline)
        a->retry_at = c->now + SURVEY_AGAIN_MS;
    else if (verdict != ATTEMPT_GO)
        give_up(c);
    else if (a->is_plan)
        finish(c, PROMOTION_DONE);
    else if (a->phase == PROMOTION_SURVEYING)
        propose(c, a);
    else if (a->is_switchover && a->phase != PROMOTION_YIELDING)
        begin_round(c, a, a->phase == PROMOTION_PAUSING ? PROMOTION_PREPARING : PROMOTION_YIELDING);
    else
        adoption_commit(c, &a->activation); /* this ends the attempt, through coordinator_on_generation */
}

/* Why an attempt that is past its survey cannot go on; NULL if it can. */
static const char *failure_of(struct cluster *c, const struct attempt *a, const struct attempt_peer *missing)
{
    const char *task = a->phase == PROMOTION_PAUSING    ? "pause its writes"
                       : a->phase == PROMOTION_YIELDING ? "yield"
                       : a->is_switchover               ? "catch up and prepare"
                                                        : "prepare";

    if (missing != NULL && !missing->is_awaited)
        return attempt_describe_obstacle(c, missing);
    if (missing != NULL && c->now >= a->deadline)
        return action_text(c, "TRYAGAIN Node %s did not %s in time. The %s was abandoned", attempt_name_node(c, missing->id), task,
                           kind_name(a));
    return participant_is_bound(c, &a->id) ? NULL : action_text(c, "TRYAGAIN A node has left the %s, so it was abandoned", kind_name(a));
}

void coordinator_run(struct cluster *c)
{
    struct attempt *a = attempt_of(c);

    while (promotion_phase_is_running(a->phase) && c->now >= a->retry_at) {
        const struct attempt_peer *missing;
        const char *failure;

        if (a->retry_at != 0)
            begin_round(c, a, PROMOTION_SURVEYING);
        missing = continue_round(c, a);
        failure = a->phase != PROMOTION_SURVEYING ? failure_of(c, a, missing) : NULL;
        if (failure != NULL)
            coordinator_fail(c, failure);
        else if (missing == NULL)
            complete_round(c, a);
        else
            return;
    }
}

void coordinator_begin(struct cluster *c, const struct promotion_event *command, const char *region)
{
    struct attempt *a = attempt_of(c);

    buf_free(&a->plan);
    *a = (struct attempt){
        .number = a->number + 1,
        .is_switchover = !node_is_standby(c->myself),
        .is_plan = command->op == PROMOTION_PLAN,
        .is_rehearsal = command->is_rehearsal,
        .force = command->force && node_is_standby(c->myself),
        .timeout_ms = command->timeout_ms != 0 ? command->timeout_ms : PROMOTION_TIMEOUT_MS,
        .peers = xcalloc(c->node_count, sizeof *a->peers),
        .round = rng_next(&c->rng) / 2,
        .deadline = c->now + SURVEY_MS,
    };
    snprintf(a->region, sizeof a->region, "%s", region);
    memcpy(a->id.coordinator, c->myself->id, sizeof a->id.coordinator);
    for (size_t i = 0; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];
        struct attempt_peer *p = &a->peers[a->peer_count];

        /* A standby node with a misspelt region would not become active. */
        if (node_is(n, NODE_HANDSHAKE) || (node_is_standby(n) && strcmp(n->region, region) != 0))
            continue;
        memcpy(p->id, n->id, sizeof p->id);
        p->is_standby = node_is_standby(n);
        a->peer_count++;
    }
    if (!a->is_plan)
        action_log(c, LOG_WARNING, "region_attempt_begins kind=%s region=%s force=%d", kind_name(a), a->region, a->force);
    begin_round(c, a, PROMOTION_SURVEYING);
}
