/*
 * rolling.c - planned failovers, and the order of a rolling restart.
 *
 * All replicas restart before any master, so that in an upgrade no replica has to follow a newer master for long. A master hands over to
 * a replica that has restarted, and then restarts as a replica.
 */
#include "cluster/placement/spread_plan.h"
#include "cluster/plan/plan_priv.h"

static struct draft_node *choose_successor(struct draft *d, const struct draft_shard *s)
{
    struct draft_node *best = NULL;

    draft_count_master(d, s->master, -1);
    for (struct draft_node *n = s->nodes; n != NULL; n = n->next) {
        bool stays = d->goal->job == PLAN_JOB_RESTART ? !n->wish->restarts : n->target == s;

        if (stays && d->topology.nodes[n->index].can_succeed && (best == NULL || draft_has_fewer_masters(d, n, best)))
            best = n;
    }
    draft_count_master(d, s->master, 1);
    return best;
}

bool rolling_hand_over(struct draft *d, struct draft_shard *s)
{
    struct draft_node *successor = choose_successor(d, s);

    if (successor == NULL)
        return draft_hold(d, PLAN_REFUSED, s->master, "Master %s has no replica that can take over, so its shard would stop.",
                          draft_name(d, s->master));
    return draft_act(d, PLAN_FAILOVER, successor, s->master, "Fail over from %s to %s.", draft_name(d, s->master),
                     draft_name(d, successor));
}

bool rolling_spread(struct draft *d)
{
    size_t chosen = spread_plan_make(&d->topology).replica;
    struct draft_node *n = chosen != TOPOLOGY_NONE ? d->by_index[chosen] : NULL;

    return n != NULL && draft_act(d, PLAN_FAILOVER, n, n->shard->master, "Fail over from %s to %s to spread the masters.",
                                  draft_name(d, n->shard->master), draft_name(d, n));
}

static bool restart(struct draft *d, struct draft_node *n)
{
    return draft_act(d, PLAN_RESTART, n, NULL, "Restart %s.", draft_name(d, n));
}

bool rolling_restart(struct draft *d)
{
    bool accepts_risk = d->goal->accepts_risk;

    if (!safety_masters_are_up(d) || !safety_no_slots_move(d))
        return false;
    EACH_NODE (n, d)
        if ((n->is->up || !accepts_risk) && !safety_is_ready(d, n))
            return false;
    EACH_NODE (n, d)
        if (n->wish->restarts && n->is->up && !d->topology.nodes[n->index].votes)
            return (accepts_risk || safety_keeps_quorums(d, n)) && restart(d, n);
    EACH_SHARD (s, d)
        if (s->master->wish->restarts)
            return rolling_hand_over(d, s) || (accepts_risk && restart(d, s->master));
    EACH_NODE (n, d)
        if (n->wish->restarts)
            return restart(d, n);
    return rolling_spread(d);
}
