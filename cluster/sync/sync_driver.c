/*
 * sync_driver.c - events from the driver, and the view that it gets. sync.h has the contract.
 */
#include "cluster/sync/sync_driver.h"

#include "cluster/identity/self_check.h"
#include "cluster/model/action.h"
#include "cluster/model/node.h"
#include "cluster/sync/reset_check.h"
#include "cluster/sync/roster.h"
#include "cluster/sync/round.h"
#include "cluster/sync/sync_shard.h"
#include "cluster/sync/term.h"
#include "cluster/sync/witness.h"

/* An announced promise comes from a client connection. One that is further ahead than this is not believed. */
#define PROMISE_LEAP_MAX (UINT64_C(1) << 32)

/* ---- Events. Each returns NULL for OK, or the error ---- */

static const char *on_announce(struct cluster *c, const struct sync_event *event)
{
    struct sync_entry *own = c->sync->own;
    const struct sync_member *known;

    if (!node_is_master(c->myself))
        return "NOTERM this node is not a master";
    if (!sync_is_active(c) && c->sync->term.phase != TERM_HELD)
        return NULL;
    if (event->promise > own->promise) {
        if (node_find(c, event->member.node) == NULL || event->promise - own->promise > PROMISE_LEAP_MAX || event->promise > SYNC_TERM_MAX)
            return "NOTERM the promise of an unknown node, or one so far ahead, is not accepted";
        witness_learn(c, own, event->promise, NULL);
    }
    if (!roster_is_leading(c))
        return "NOTERM this master has no term yet";
    known = sync_record_find(&own->record, event->member.node);
    if (known != NULL && known->copy != event->member.copy)
        roster_drop(c, known);
    return NULL;
}

static const char *on_member(struct cluster *c, const struct sync_event *event)
{
    const char *why = NULL;

    if (c->sync->term.phase != TERM_HELD || event->term != c->sync->term.number)
        return "NOTERM this node does not hold that term";
    if (event->type == SYNC_EVENT_DROP)
        roster_drop(c, &event->member);
    else
        why = roster_join(c, &event->member);
    return why != NULL ? action_text(c, "ERR the replica cannot join, because %s", why) : NULL;
}

static const char *on_record(struct cluster *c, const struct sync_event *event)
{
    const struct node *master = c->myself->master;
    const char *why = "this node does not replicate that master";

    if (master != NULL && strcmp(master->id, event->member.node) == 0)
        why = sync_adopt(c, event->record);
    return why != NULL ? action_text(c, "ERR %s", why) : NULL;
}

static const char *on_turn_off(struct cluster *c)
{
    if (sync_is_active(c) && node_is_master(c->myself)) {
        if (!roster_is_leading(c))
            return "ERR this master has no term, so it cannot turn synchronous replication off";
        c->sync->roster.turn_off = true;
    }
    c->config.sync_replication = false;
    return NULL;
}

static const char *on_reset(struct cluster *c, bool force)
{
    const char *refusal;

    if (node_is_standby(c->myself))
        return "ERR this node is in the standby region. If the active region is gone, run cairn-cluster promote";
    if (c->yielded)
        return "ERR this node has yielded in a switchover. See CLUSTER REGION STATUS";
    if (!sync_is_active(c) || !c->replication)
        return "ERR synchronous replication is off";
    if (c->sync->term.reset)
        return NULL;
    if (!force && (refusal = reset_check_refusal(c)) != NULL)
        return refusal;
    action_log(c, LOG_WARNING, "SYNCSET RESET user request accepted%s.", force ? ", with FORCE" : "");
    action_add(c, CLUSTER_SET_RESET);
    term_end(c, "the in-sync set is being reset");
    self_check_overrule(c);
    c->sync->term.reset = true;
    c->sync->term.retry_at = 0;
    return NULL;
}

static const char *handle(struct cluster *c, const struct sync_event *event)
{
    switch (event->type) {
    case SYNC_EVENT_ANNOUNCE:
        return on_announce(c, event);
    case SYNC_EVENT_READY:
    case SYNC_EVENT_DROP:
        return on_member(c, event);
    case SYNC_EVENT_RECORD:
        return on_record(c, event);
    case SYNC_EVENT_TURN_OFF:
        return on_turn_off(c);
    case SYNC_EVENT_RESET:
        return on_reset(c, event->force);
    }
    return "ERR unknown event";
}

void sync_driver_event(struct cluster *c, const struct sync_event *event)
{
    const char *error = handle(c, event);

    c->reply = (struct cluster_reply){.type = error != NULL ? CLUSTER_REPLY_ERROR : CLUSTER_REPLY_OK, .text = error};
}

/* ---- The view ---- */

static void fill(const struct cluster *c, struct sync_view *v)
{
    const struct sync_core *s = c->sync;

    *v = (struct sync_view){.self = sync_self(c), .members_dropped = s->members_dropped};
    if (s->own == NULL)
        return;
    v->record = s->own->record;
    v->leading = roster_is_leading(c);
    v->state = v->leading ? s->roster.stored.mark : v->record.mark;
    if (v->state == SYNC_OFF) {
        v->turned_off = s->term.turned_off;
        return;
    }
    if (v->state == SYNC_STOPPING)
        v->state = SYNC_ON;
    v->stopping = v->state == SYNC_ON && (v->record.mark != SYNC_ON || s->roster.turn_off);
    v->promise = s->own->promise;
    v->member = sync_is_member(c);
    v->standby = node_is_standby(c->myself);
    v->standing = s->term.phase == TERM_STANDING || !identity_may_act(c); /* a copy would take over the link of its original */
    v->witnesses_reachable = round_reachable(c, &v->record);
    if (s->term.phase != TERM_HELD)
        return;
    v->term = s->term.number;
    v->changing = roster_is_changing(c);
    v->enough_copies = (int)s->roster.stored.member_count >= c->config.sync_min_copies;
    roster_waits(c, v);
}

static bool is_same(const struct sync_view *a, const struct sync_view *b)
{
    if (a->state != b->state || !sync_member_equal(&a->self, &b->self) || a->promise != b->promise || a->member != b->member ||
        !sync_record_same_set(&a->record, &b->record) || sync_record_compare(&a->record, &b->record) != 0 || a->standing != b->standing)
        return false;
    if (a->stopping != b->stopping || a->turned_off != b->turned_off || a->standby != b->standby)
        return false;
    if (a->term != b->term || a->leading != b->leading || a->changing != b->changing || a->enough_copies != b->enough_copies ||
        a->wait_count != b->wait_count || a->witnesses_reachable != b->witnesses_reachable || a->members_dropped != b->members_dropped)
        return false;
    for (unsigned i = 0; i < a->wait_count; i++)
        if (!sync_member_equal(&a->waits[i], &b->waits[i]))
            return false;
    return true;
}

void sync_driver_say(struct cluster *c)
{
    struct sync_core *s = c->sync;
    struct sync_view view, *said;

    if (c->promote_due || (s->own == NULL && !s->view_due && s->view_said))
        return;
    s->view_due = false;
    fill(c, &view);
    if (s->view_said && is_same(&view, &s->said))
        return;
    s->said = view;
    s->view_said = true;
    action_persist(c, false);
    said = action_take(c, sizeof *said);
    *said = view;
    action_add(c, CLUSTER_SYNC)->view = said;
}
