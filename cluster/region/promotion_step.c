/*
 * promotion_step.c - checks the operator's commands, passes messages to the coordinator or the participant, and saves the latter's state.
 */
#include "cluster/region/promotion_step.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "cluster/group/stranger.h"
#include "cluster/model/action.h"
#include "cluster/region/promotion_priv.h"
#include "cluster/region/removal.h"

struct promotion_state *promotion_state_new(void)
{
    return xcalloc(1, sizeof(struct promotion_state));
}

void promotion_state_free(struct promotion_state *s)
{
    activation_fini(&s->attempt.activation);
    buf_free(&s->attempt.plan);
    free(s->attempt.peers);
    free(s);
}

/* ---- nodes.conf: "attempts stage,last[,undecided]..." ---- */

void promotion_print(const struct cluster *c, struct buf *out)
{
    const struct participant *p = participant_of(c);
    const enum participant_stage stage = p->stage == PARTICIPANT_PAUSED ? PARTICIPANT_IDLE : p->stage;

    if (p->last.generation == 0)
        return;
    buf_append_format(out, " attempts %s,", participant_stage_name(stage));
    attempt_id_print(&p->last, out);
    for (size_t i = 0; i < p->undecided_count && stage != PARTICIPANT_IDLE; i++) {
        buf_append_byte(out, ',');
        attempt_id_print(&p->undecided[i], out);
    }
}

bool promotion_parse(struct cluster *c, struct slice text)
{
    const struct slice stage = slice_take(&text, ',');
    struct participant p = {0};
    uint64_t previous = c->generation;

    p.stage = slice_is(stage, "prepared") ? PARTICIPANT_PREPARED : slice_is(stage, "yielded") ? PARTICIPANT_YIELDED : PARTICIPANT_IDLE;
    if (c->generation == 0 || !slice_is(stage, participant_stage_name(p.stage)) || !attempt_id_parse(slice_take(&text, ','), &p.last))
        return false;
    while (text.size > 0 && p.undecided_count < UNDECIDED_MAX) {
        struct attempt_id *id = &p.undecided[p.undecided_count++];

        if (!attempt_id_parse(slice_take(&text, ','), id) || id->generation <= previous || id->generation > p.last.generation)
            return false;
        previous = id->generation;
    }
    if (text.size > 0 || (p.stage == PARTICIPANT_IDLE) != (p.undecided_count == 0))
        return false;
    *participant_of(c) = p;
    c->yielded = p.stage == PARTICIPANT_YIELDED;
    c->region->pinned = p.stage != PARTICIPANT_IDLE;
    return true;
}

/* ---- Commands. Each function returns the error, or NULL. ---- */

static const char *abort_attempts(struct cluster *c, bool force)
{
    const struct participant *p = participant_of(c);

    if (promotion_phase_is_running(attempt_of(c)->phase) && !attempt_of(c)->is_plan) {
        coordinator_fail(c, "ERR An operator has aborted the attempt");
        return NULL;
    }
    if (p->undecided_count == 0)
        return "ERR This node takes part in no promotion or switchover";
    for (size_t i = 0; i < p->undecided_count; i++) {
        const char *id = p->undecided[i].coordinator;

        if (participant_silence_of(c, node_find(c, id)) < GONE_AFTER_MS)
            return action_text(c, "ERR Send this command to the coordinator, node %s", attempt_name_node(c, id));
        if (!force)
            return action_text(c,
                               "ERR The coordinator, node %s, does not answer and may have committed the change. Start it, or promote the "
                               "standby. Use ABORT FORCE only if that node will never run with its data again",
                               attempt_name_node(c, id));
    }
    while (p->undecided_count > 0)
        participant_abandon(c, p->undecided[0]);
    return NULL;
}

/* The region that the command would activate; NULL if there is none. */
static const char *target_of(const struct cluster *c, const struct promotion_event *command)
{
    for (size_t i = 0; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];

        if (node_is_standby(n) && n->region[0] != '\0' &&
            (command->op != PROMOTION_SWITCHOVER || slice_equal(command->region, slice_str(n->region))))
            return n->region;
    }
    return NULL;
}

/* A removed node of the active region is not active, whatever its region is called. Returns who reports that, or "". */
static const char *remover_of(const struct cluster *c, char text[GROUP_ADDRESS_TEXT_SIZE])
{
    const struct contact *k = cluster_is_group(c) && !node_is_standby(c->myself) ? stranger_remover(c) : NULL;

    return k != NULL ? group_address_text(&k->address, text) : "";
}

static const char *begin_attempt(struct cluster *c, const struct promotion_event *command)
{
    const bool is_standby = node_is_standby(c->myself), is_switchover = command->op == PROMOTION_SWITCHOVER;
    const char *target = target_of(c, command), *remover = remover_of(c, (char[GROUP_ADDRESS_TEXT_SIZE]){0});

    if (remover[0] != '\0')
        return action_text(c, "ERR This node has been removed from its group, as %s reports. Name a node of the present group", remover);
    if (c->myself->region[0] == '\0')
        return "ERR This node has no region. Set the directive region";
    if (c->generation == 0)
        return "ERR No region is active yet. A region becomes active when its nodes own all slots";
    if (promotion_phase_is_running(attempt_of(c)->phase))
        return "TRYAGAIN This node is coordinating another promotion, switchover or plan";
    if (!is_standby && promotion_is_undecided(c))
        return action_text(c,
                           "TRYAGAIN This node waits for the outcome of a switchover by node %s. If that node is down, start it, or "
                           "promote the standby",
                           attempt_name_node(c, participant_of(c)->last.coordinator));
    if (is_switchover ? slice_equal(command->region, slice_str(region_active(c))) : command->op == PROMOTION_PROMOTE && !is_standby)
        return NULL;
    if (target == NULL)
        return is_switchover ? "ERR There is no standby region of that name" : "ERR There is no standby region";
    if (is_switchover && is_standby)
        return action_text(c, "ERR Send this command to a node of the active region %s", region_active(c));
    coordinator_begin(c, command, target);
    c->reply = (struct cluster_reply){.type = CLUSTER_REPLY_INTEGER, .integer = (int64_t)attempt_of(c)->number};
    return NULL;
}

void promotion_on_event(struct cluster *c, const struct promotion_event *event)
{
    const char *error;

    if (event->op == PROMOTION_FROZEN) {
        participant_of(c)->is_frozen = participant_of(c)->freeze_sent;
        return;
    }
    check(event->timeout_ms >= 0 && event->timeout_ms <= PROMOTION_TIMEOUT_MAX_MS);
    c->reply.type = CLUSTER_REPLY_OK;
    error = event->op == PROMOTION_ABORT ? abort_attempts(c, event->force) : begin_attempt(c, event);
    if (error != NULL)
        c->reply = (struct cluster_reply){.type = CLUSTER_REPLY_ERROR, .text = error};
}

/* ---- The step ---- */

void promotion_on_message(struct cluster *c, const struct node *sender, const struct link *l, struct slice bytes)
{
    const struct attempt *own = attempt_of(c);
    struct attempt_message m;
    struct attempt_report report;

    if (c->generation == 0 || sender->generation != c->generation || l == NULL)
        return;
    if (!attempt_message_parse(bytes, &m, &report)) {
        action_log(c, LOG_WARNING, "Ignored a malformed message about a promotion from node %.40s", sender->id);
    } else if (m.type == ATTEMPT_REPORT) {
        coordinator_on_report(c, sender->id, m.round, &report);
    } else if (m.type == ATTEMPT_QUERY) {
        participant_on_query(c, l, &m.id);
    } else if (m.type == ATTEMPT_ABANDONED) {
        participant_leave(c, m.id);
    } else if (strcmp(m.id.coordinator, sender->id) == 0) {
        if (m.type != ATTEMPT_SURVEY && own->phase == PROMOTION_SURVEYING && m.id.generation > participant_of(c)->last.generation)
            coordinator_fail(
                c, action_text(c, "TRYAGAIN Node %s has begun another promotion or switchover", attempt_name_node(c, sender->id)));
        participant_on_request(c, l->id, &m);
    }
}

void promotion_on_replication(struct cluster *c, const struct cluster_replication *r)
{
    participant_of(c)->is_still = r->paused && participant_of(c)->held_at != 0;
}

void promotion_on_generation(struct cluster *c)
{
    participant_on_generation(c);
    coordinator_on_generation(c);
}

/* Rule A7. A coordinator that has adopted an older activation has given up its own attempt. */
bool promotion_admits(struct cluster *c, const struct codec_header *h)
{
    struct participant *p = participant_of(c);

    if (promotion_phase_is_running(attempt_of(c)->phase) && attempt_of(c)->id.generation > h->generation)
        coordinator_fail(c, "TRYAGAIN An earlier promotion or switchover has turned out to be committed");
    while (p->undecided_count > 0 && p->undecided[p->undecided_count - 1].generation > h->generation) {
        if (strcmp(p->undecided[p->undecided_count - 1].coordinator, h->sender) != 0) {
            p->deferred_at = c->now;
            return false;
        }
        participant_leave(c, p->undecided[p->undecided_count - 1]);
    }
    return true;
}

void promotion_run(struct cluster *c, enum cluster_event_type type)
{
    participant_run(c, type);
    coordinator_run(c);
}

void promotion_send(struct cluster *c)
{
    participant_instruct_driver(c);
}

/* ---- Questions of the driver ---- */

struct promotion_status promotion_status(const struct cluster *c)
{
    const struct attempt *a = attempt_of(c);

    return (struct promotion_status){a->number, a->phase, a->phase == PROMOTION_FAILED ? a->error : "", buf_slice(&a->plan)};
}

bool promotion_is_undecided(const struct cluster *c)
{
    return participant_of(c)->undecided_count > 0;
}

void promotion_print_status(const struct cluster *c, struct buf *out)
{
    static const char *const phases[] = {"none", "surveying", "pausing", "preparing", "yielding", "done", "failed"};
    const struct participant *p = participant_of(c);
    const struct attempt *a = attempt_of(c);
    const char *role = c->generation == 0 ? "undecided" : node_is_standby(c->myself) ? "standby" : "active";
    const char *kind = a->phase == PROMOTION_NONE ? "none" : a->is_plan ? "plan" : a->is_switchover ? "switchover" : "promotion";

    buf_append_format(out, "region:%s\r\nrole:%s\r\nactive_region:%s\r\ngeneration:%llu\r\n", c->myself->region, role, region_active(c),
                      (unsigned long long)c->generation);
    buf_append_format(out, "state:%s\r\nwaiting_for:%s\r\n", participant_stage_name(p->stage),
                      p->undecided_count > 0 ? p->undecided[p->undecided_count - 1].coordinator : "");
    buf_append_format(out, "attempt:%llu\r\nattempt_kind:%s\r\nattempt_phase:%s\r\nattempt_error:%s\r\n", (unsigned long long)a->number,
                      kind, phases[a->phase], promotion_status(c).error);
    buf_append_format(out, "removed_by:%s\r\n", remover_of(c, (char[GROUP_ADDRESS_TEXT_SIZE]){0}));
    removal_print_status(c, out);
}
