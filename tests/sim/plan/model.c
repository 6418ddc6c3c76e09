/*
 * model.c - what the nodes do. It does not use plan_apply, so that the planner is not checked against its own idea of a step.
 */
#include "model.h"

#include <stdio.h>

static bool serves(const struct model *m, size_t node)
{
    return m->now.nodes[node].master == node && inventory_slot_count(&m->now, node) > 0;
}

size_t model_start_node(struct model *m)
{
    struct inventory_node *n = &m->now.nodes[m->started];

    if (m->started == MODEL_NODES_MAX)
        return INVENTORY_NONE;
    rng_hex(&m->rng, n->id, INVENTORY_ID_SIZE - 1);
    snprintf(n->host, sizeof n->host, "host%u", model_random(m, 1000));
    n->zone[0] = (char)('a' + (model_random(m, 5) == 0 ? model_random(m, m->zones) : m->started % m->zones));
    n->port = (uint16_t)m->started;
    n->up = true;
    return m->started++;
}

void model_write_data(struct model *m)
{
    unsigned shape = model_random(m, 4);

    for (unsigned slot = 0; slot < SLOTS; slot++)
        m->now.slot_bytes[slot] = shape == 0 ? 1 : 1000 + model_random(m, shape == 1 ? 1 + 10 * slot : 1000);
    for (unsigned i = 0; shape == 3 && i < 20; i++)
        m->now.slot_bytes[model_random(m, SLOTS)] = (uint64_t)1 << (16 + model_random(m, 14));
}

static bool has_working_replica(const struct model *m, size_t master)
{
    for (size_t i = 0; i < m->started; i++)
        if (i != master && m->now.nodes[i].master == master && m->now.nodes[i].complete && m->now.nodes[i].up)
            return true;
    return false;
}

static bool is_gone(const struct inventory_node *n)
{
    return n->wiped || n->down_ms >= MODEL_REPLACE_AFTER_MS;
}

/* A node is destroyed only if another working node has its data, so that any loss of data is the fault of a step. */
void model_inject_fault(struct model *m, bool may_destroy)
{
    size_t victim = model_random(m, m->started), successor;
    struct inventory_node *n = &m->now.nodes[victim];
    bool is_redundant = n->master == victim ? !serves(m, victim) || has_working_replica(m, victim) : m->now.nodes[n->master].up;

    if (!n->is_member || !n->up)
        return;
    if (model_random(m, 4) == 0) {
        n->sick = true;
        return;
    }
    n->up = false;
    if (!may_destroy || !is_redundant || model_random(m, 2) == 0 || (successor = model_start_node(m)) == INVENTORY_NONE)
        return;
    n->failed = true;
    n->complete = false;
    n->wiped = model_random(m, 2) == 0;
    n->down_ms = n->wiped ? 0 : MODEL_REPLACE_AFTER_MS;
    m->now.nodes[successor].zone[0] = n->zone[0];
    m->now.nodes[successor].is_member = true;
}

/* A failed master keeps the role of a master, without slots, until it returns. */
static void promote(struct model *m, size_t node)
{
    size_t former = m->now.nodes[node].master;

    for (unsigned slot = 0; slot < SLOTS; slot++)
        if (m->now.owners[slot] == former)
            m->now.owners[slot] = node;
    for (size_t i = 0; i < m->started; i++)
        if (m->now.nodes[i].master == former && (i != former || !is_gone(&m->now.nodes[i])))
            m->now.nodes[i].master = node;
    m->now.nodes[former].complete = m->now.nodes[former].up;
}

static void update_shard(struct model *m, size_t master)
{
    struct inventory_node *n = &m->now.nodes[master];
    bool has_slots = serves(m, master), has_data = !is_gone(n);

    n->members = (struct risk_list){.nodes = {master}, .count = has_slots && m->is_synchronous};
    for (size_t i = 0; i < m->started; i++) {
        struct inventory_node *copy = &m->now.nodes[i];

        if (copy->master != master)
            continue;
        copy->has_keys = has_slots && m->goal.job != PLAN_JOB_CREATE;
        has_data |= copy->complete;
        if (i != master && copy->complete && copy->up && n->members.count > 0 && n->members.count < RISK_LIST_MAX)
            n->members.nodes[n->members.count++] = i;
    }
    if (has_slots && !has_data)
        m->violation = "a shard has lost its last copy";
}

void model_advance(struct model *m, unsigned percent)
{
    for (size_t i = 0; i < m->started; i++) {
        struct inventory_node *n = &m->now.nodes[i], *master = &m->now.nodes[n->master];

        if (is_gone(n) || model_random(m, 100) >= percent)
            continue;
        if (!n->up && !n->failed) {
            n->failed = true;
        } else if (!inventory_is_healthy(n)) {
            n->up = true;
            n->failed = n->sick = false;
        } else if (n != master && master->up) {
            n->complete = true;
        } else if (master->failed && n->complete && serves(m, n->master)) {
            promote(m, i);
        }
    }
    for (size_t i = 0; i < m->started; i++)
        if (m->now.nodes[i].is_member)
            update_shard(m, i);
}

static void follow(struct model *m, size_t node, size_t master)
{
    for (size_t i = 0; i < m->started; i++) {
        if (i == node || m->now.nodes[i].master == node) {
            m->now.nodes[i].master = master != INVENTORY_NONE ? master : i;
            m->now.nodes[i].complete = false;
        }
    }
}

static bool is_working_master(const struct model *m, size_t node)
{
    return m->now.nodes[node].is_member && m->now.nodes[node].master == node && inventory_is_healthy(&m->now.nodes[node]);
}

/* These are the conditions of cluster/guard.c. */
static bool may_drop_data(struct model *m, const struct plan_step *step)
{
    const struct inventory_node *n = &m->now.nodes[step->node];

    if (!n->is_member || serves(m, step->node))
        return false;
    if (n->master != (step->former_master != INVENTORY_NONE ? step->former_master : step->node))
        return false;
    return !serves(m, n->master) || is_working_master(m, n->master);
}

static void move_slots(struct model *m, const struct plan_move *move)
{
    if (!is_working_master(m, move->target) || (move->source != INVENTORY_NONE && !is_working_master(m, move->source)))
        return;
    for (unsigned i = 0; i < move->slot_count; i++)
        if (m->now.owners[move->slots[i]] != move->source)
            return;
    for (unsigned i = 0; i < move->slot_count; i++)
        m->now.owners[move->slots[i]] = move->target;
    if (move->source != INVENTORY_NONE && m->follows_last_slot && !serves(m, move->source))
        follow(m, move->source, move->target);
}

void model_perform(struct model *m, const struct plan_step *step, bool is_interrupted)
{
    struct inventory_node *n = &m->now.nodes[step->node != INVENTORY_NONE ? step->node : 0];

    for (size_t i = 0; i < step->move_count; i++)
        if (!is_interrupted || model_random(m, 2) == 0)
            move_slots(m, &step->moves[i]);
    if (step->kind == PLAN_JOIN)
        n->is_member = true;
    if (step->kind == PLAN_REPLICATE && n->up && n->master != step->other && is_working_master(m, step->other) && may_drop_data(m, step))
        follow(m, step->node, step->other);
    if (step->kind == PLAN_FAILOVER && n->up && n->complete && n->master == step->other && is_working_master(m, step->other))
        promote(m, step->node);
    if (step->kind == PLAN_REMOVE && may_drop_data(m, step)) {
        follow(m, step->node, INVENTORY_NONE);
        n->is_member = false;
    }
    if (step->kind == PLAN_RESTART)
        n->up = m->goal.wishes[step->node].restarts = false;
    model_advance(m, 0);
}
