/*
 * promises.c - checks steps and results by counting copies and zones in the model.
 */
#include "promises.h"

struct tally {
    unsigned copies, zones;
};

static struct tally tally_without(const struct model *m, size_t master, size_t without)
{
    unsigned copies = 0, zones = 0;

    for (size_t i = 0; i < m->started; i++) {
        const struct inventory_node *n = &m->now.nodes[i];

        if (i != without && n->master == master && n->up && !n->sick && (i == master || n->complete)) {
            copies++;
            zones |= 1U << (n->zone[0] - 'a');
        }
    }
    return (struct tally){copies, (unsigned)__builtin_popcount(zones)};
}

static bool keeps_several_zones(const struct model *m)
{
    unsigned zones = 0;

    for (size_t i = 0; i < m->started; i++)
        if (m->now.nodes[i].is_member && m->now.nodes[i].up && !m->goal.wishes[i].leaves)
            zones |= 1U << (m->now.nodes[i].zone[0] - 'a');
    return m->goal.copies > 1 && __builtin_popcount(zones) > 1;
}

static const char *check_departure(const struct model *m, const struct plan_step *step)
{
    const struct inventory_node *n = &m->now.nodes[step->node];
    struct tally before = tally_without(m, n->master, INVENTORY_NONE), after = tally_without(m, n->master, step->node);

    if (step->kind == PLAN_REMOVE && !m->goal.wishes[step->node].leaves && !n->wiped && n->down_ms < MODEL_REPLACE_AFTER_MS)
        return "a node is removed that neither leaves nor is gone";
    if (inventory_slot_count(&m->now, n->master) == 0)
        return NULL;
    if (n->master == step->node || !m->now.nodes[n->master].up)
        return "a master, or a replica that may replace one, gives up its data";
    if (after.copies < m->goal.copies && (n->up || !m->goal.wishes[step->node].leaves))
        return "a copy is given up before its successor is complete";
    /* A node that follows this shard only because its own was emptied has never been one of its zones. */
    if (before.zones > 1 && after.zones == 1 && keeps_several_zones(m) && !m->goal.wishes[step->node].was_emptied)
        return "a shard gives up its second zone";
    return NULL;
}

static const char *check_moves(const struct model *m, const struct plan_step *step)
{
    bool moved[SLOTS] = {false};

    for (const struct plan_move *move = step->moves; move < step->moves + step->move_count; move++) {
        if (m->goal.job != PLAN_JOB_REBALANCE && tally_without(m, move->target, INVENTORY_NONE).copies < m->goal.copies)
            return "slots go to a shard that lacks copies";
        for (size_t i = 0; i < step->move_count; i++)
            if (step->moves[i].source == move->target)
                return "a shard both gives and takes slots";
        for (unsigned i = 0; i < move->slot_count; i++) {
            if (moved[move->slots[i]] || m->now.owners[move->slots[i]] != move->source || (i > 0 && move->slots[i - 1] >= move->slots[i]))
                return "the slots of a move are wrong";
            moved[move->slots[i]] = true;
        }
    }
    return NULL;
}

static const char *check_restart(const struct model *m, size_t node)
{
    for (size_t i = 0; i < m->started; i++)
        if (m->now.nodes[i].is_member && (!m->now.nodes[i].up || (m->now.nodes[i].master != i && !m->now.nodes[i].complete)))
            return "a node restarts while another one is not ready";
    return inventory_slot_count(&m->now, node) > 0 ? "a master restarts" : NULL;
}

const char *promises_of_step(const struct model *m, const struct plan_step *step)
{
    bool votes[MODEL_NODES_MAX] = {false};
    unsigned up = 0, down = 0;

    if (!plan_step_is_action(step))
        return NULL;
    for (unsigned slot = 0; slot < SLOTS; slot++)
        if (m->now.owners[slot] != INVENTORY_NONE)
            votes[m->now.owners[slot]] = true;
    for (size_t i = 0; i < m->started; i++)
        *(m->now.nodes[i].up ? &up : &down) += votes[i];
    if (down > 0 && (down >= up || (step->kind != PLAN_JOIN && step->kind != PLAN_REPLICATE)))
        return "the planner acts without a majority, or does more than add copies while a master is down";
    if (step->kind == PLAN_REPLICATE || step->kind == PLAN_REMOVE)
        return check_departure(m, step);
    if (step->kind == PLAN_FAILOVER && !(m->now.nodes[step->node].complete && m->now.nodes[step->node].up))
        return "an incomplete replica is promoted";
    return step->kind == PLAN_RESTART ? check_restart(m, step->node) : check_moves(m, step);
}

static size_t renamed(const size_t *place, size_t node)
{
    return node != INVENTORY_NONE ? place[node] : node;
}

static bool is_same_step(const struct plan_step *a, const struct plan_step *b, const size_t *place)
{
    if (a->kind != b->kind || strcmp(a->text, b->text) != 0 || renamed(place, a->node) != b->node || a->move_count != b->move_count)
        return false;
    for (size_t i = 0; i < a->move_count; i++)
        if (place[a->moves[i].target] != b->moves[i].target || a->moves[i].slot_count != b->moves[i].slot_count ||
            memcmp(a->moves[i].slots, b->moves[i].slots, a->moves[i].slot_count * sizeof(slot_t)) != 0)
            return false;
    return true;
}

const char *promises_of_order(struct model *m, const struct plan_step *step)
{
    size_t place[MODEL_NODES_MAX] = {0};
    struct inventory shuffled;
    struct plan_goal goal;
    struct plan_step other;
    bool is_same;

    for (size_t i = 0; i < MODEL_NODES_MAX; i++) {
        size_t k = model_random(m, i + 1);

        place[i] = place[k];
        place[k] = i;
    }
    inventory_copy(&m->now, &shuffled);
    plan_goal_copy(&m->goal, &m->now, &goal);
    for (size_t i = 0; i < MODEL_NODES_MAX; i++) {
        struct inventory_node *n = &shuffled.nodes[place[i]];

        *n = m->now.nodes[i];
        n->master = place[n->master];
        for (unsigned k = 0; k < n->members.count; k++)
            n->members.nodes[k] = place[n->members.nodes[k]];
        goal.wishes[place[i]] = m->goal.wishes[i];
        goal.wishes[place[i]].shard_of = renamed(place, m->goal.wishes[i].shard_of);
    }
    for (unsigned slot = 0; slot < SLOTS; slot++)
        shuffled.owners[slot] = renamed(place, shuffled.owners[slot]);
    plan_next(&shuffled, &goal, &other);
    is_same = is_same_step(step, &other, place);
    plan_step_fini(&other);
    plan_goal_fini(&goal);
    inventory_fini(&shuffled);
    return is_same ? NULL : "the step depends on the order of the nodes";
}

const char *promises_of_result(const struct model *m)
{
    unsigned shards = 0;

    for (size_t i = 0; i < m->started; i++) {
        const struct inventory_node *n = &m->now.nodes[i];
        const struct plan_wish *wish = &m->goal.wishes[i];

        if (n->is_member ? wish->leaves || wish->restarts || !n->up : wish->joins)
            return "the planner is done, but a node has yet to join, leave or restart";
        if (inventory_slot_count(&m->now, i) == 0)
            continue;
        shards++;
        if (tally_without(m, i, INVENTORY_NONE).copies < m->goal.copies && (m->goal.job == PLAN_JOB_REPAIR || m->goal.shards != 0))
            return "the planner is done, but a shard lacks copies";
    }
    if (inventory_slot_count(&m->now, INVENTORY_NONE) > 0 || (m->goal.shards != 0 && shards != m->goal.shards))
        return "the planner is done, but slots or shards are missing";
    return NULL;
}
