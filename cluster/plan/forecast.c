/*
 * forecast.c - what a step does to an inventory, and the whole plan that follows from that.
 */
#include "cluster/plan/plan.h"

#include <stdio.h>

enum { STEPS_PER_NODE_MAX = 16 };

static void list_remove(struct risk_list *list, size_t node)
{
    unsigned kept = 0;

    for (unsigned i = 0; i < list->count; i++)
        if (list->nodes[i] != node)
            list->nodes[kept++] = list->nodes[i];
    list->count = kept;
}

/* The masters choose their witnesses again after a change, and the forecast does not know which. */
static void forget_witnesses(struct inventory *inventory)
{
    for (size_t i = 0; i < inventory->count; i++)
        if (!inventory->is_group)
            inventory->nodes[i].witnesses.count = 0;
}

static void resize(struct inventory_node *n, uint64_t bytes)
{
    if (n->disk_free_bytes != INVENTORY_DISK_UNKNOWN)
        n->disk_free_bytes = n->disk_free_bytes + n->data_bytes > bytes ? n->disk_free_bytes + n->data_bytes - bytes : 0;
    n->data_bytes = bytes;
}

static void finish_sync(struct inventory *inventory, size_t node)
{
    struct inventory_node *n = &inventory->nodes[node];
    struct risk_list *members = &inventory->nodes[n->master].members;

    n->complete = true;
    if (members->count > 0 && members->count < RISK_LIST_MAX && !n->never_fails_over && !n->is_standby && !risk_list_has(members, node))
        members->nodes[members->count++] = node;
}

static void leave_shard(struct inventory *inventory, size_t node)
{
    struct inventory_node *n = &inventory->nodes[node];

    if (n->master != INVENTORY_NONE)
        list_remove(&inventory->nodes[n->master].members, node);
    n->master = node;
    n->members.count = n->witnesses.count = 0;
    n->complete = n->has_keys = false;
    resize(n, 0);
}

/* The node's own replicas follow it to the new master. */
static void replicate(struct inventory *inventory, const struct plan_step *step)
{
    for (size_t i = 0; i < inventory->count; i++) {
        struct inventory_node *n = &inventory->nodes[i];

        if (i != step->node && (n->master != step->node || !n->up))
            continue;
        leave_shard(inventory, i);
        n->master = step->other;
        n->has_keys = inventory->nodes[step->other].has_keys;
        resize(n, step->bytes);
        finish_sync(inventory, i);
    }
}

static void fail_over(struct inventory *inventory, struct plan_goal *goal, const struct plan_step *step)
{
    struct inventory_node *successor = &inventory->nodes[step->node], *former = &inventory->nodes[step->other];

    for (size_t i = 0; i < inventory->count; i++)
        if (inventory->nodes[i].master == step->other)
            inventory->nodes[i].master = step->node;
    for (unsigned slot = 0; slot < SLOTS; slot++)
        if (inventory->owners[slot] == step->other)
            inventory->owners[slot] = step->node;
    successor->members = former->members;
    successor->witnesses = former->witnesses;
    successor->min_copies = former->min_copies;
    former->members.count = former->witnesses.count = 0;
    former->complete = true;
    goal->wishes[step->node].weight = goal->wishes[step->other].weight;
    forget_witnesses(inventory);
}

static void move_slots(struct inventory *inventory, const struct plan_move *move)
{
    bool is_emptied;

    for (unsigned i = 0; i < move->slot_count; i++)
        inventory->owners[move->slots[i]] = move->target;
    if (move->source == INVENTORY_NONE)
        return;
    is_emptied = inventory_slot_count(inventory, move->source) == 0;
    for (size_t i = 0; i < inventory->count; i++) {
        struct inventory_node *n = &inventory->nodes[i];

        if (n->master == move->target) {
            resize(n, n->data_bytes + move->bytes);
            n->has_keys |= move->bytes > 0;
        } else if (n->master == move->source) {
            resize(n, n->data_bytes > move->bytes ? n->data_bytes - move->bytes : 0);
            n->has_keys &= !is_emptied;
        }
    }
}

void plan_note_emptied(const struct inventory *inventory, struct plan_goal *goal, const struct plan_step *step)
{
    for (size_t i = 0; i < inventory->count && step->kind == PLAN_MOVE; i++) {
        const size_t master = inventory->nodes[i].master;
        unsigned moved = 0;

        for (size_t k = 0; k < step->move_count && goal->wishes[i].leaves; k++)
            moved += step->moves[k].source == master ? step->moves[k].slot_count : 0;
        goal->wishes[i].was_emptied |= moved > 0 && moved == inventory_slot_count(inventory, master);
    }
}

void plan_apply(struct inventory *inventory, struct plan_goal *goal, const struct plan_step *step)
{
    switch (step->kind) {
    case PLAN_JOIN:
        inventory->nodes[step->node].is_member = true;
        break;
    case PLAN_ASSIGN:
    case PLAN_MOVE:
        for (size_t i = 0; i < step->move_count; i++)
            move_slots(inventory, &step->moves[i]);
        break;
    case PLAN_REPLICATE:
        replicate(inventory, step);
        break;
    case PLAN_FAILOVER:
        fail_over(inventory, goal, step);
        break;
    case PLAN_REMOVE:
        leave_shard(inventory, step->node);
        inventory->nodes[step->node].is_member = goal->wishes[step->node].joins = false;
        forget_witnesses(inventory);
        break;
    case PLAN_RESTART:
        goal->wishes[step->node].restarts = false;
        break;
    case PLAN_DONE:
    case PLAN_WAIT:
    case PLAN_REFUSED:
        break;
    }
}

void plan_simulate(const struct inventory *inventory, const struct plan_goal *goal, struct plan_step *last, void *context,
                   void (*visit)(void *context, const struct inventory *before, const struct plan_step *step))
{
    struct inventory future;
    struct plan_goal rest;
    uint64_t bytes = 0;
    size_t steps = 0;

    inventory_copy(inventory, &future);
    plan_goal_copy(goal, inventory, &rest);
    rest.copies = plan_usual_copies(inventory, goal);
    for (size_t i = 0; i < future.count; i++) {
        const struct inventory_node *n = &future.nodes[i];

        if (inventory_is_healthy(n) && !n->is_witness_only && n->master != i && n->master != INVENTORY_NONE && future.nodes[n->master].up)
            finish_sync(&future, i);
    }
    for (plan_next(&future, &rest, last); plan_step_is_action(last); plan_next(&future, &rest, last)) {
        if (visit != NULL)
            visit(context, &future, last);
        bytes += last->bytes;
        plan_apply(&future, &rest, last);
        plan_step_fini(last);
        if (++steps > STEPS_PER_NODE_MAX * future.count) {
            last->kind = PLAN_REFUSED;
            snprintf(last->text, sizeof last->text, "The plan has not ended after %zu steps.", steps);
            break;
        }
    }
    last->bytes = bytes;
    plan_goal_fini(&rest);
    inventory_fini(&future);
}
