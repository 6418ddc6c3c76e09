/*
 * move.c - chooses the new owners of slots: move takes them from the command line, and rebalance asks the planner.
 */
#include "base/num.h"
#include "cluster/admin/census.h"
#include "cluster/plan/plan.h"
#include "tools/cluster/commands.h"
#include "tools/cluster/regions.h"
#include "tools/cluster/transfer.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

static uint16_t owner_number(const struct slot_map *m, const struct node_row *node)
{
    return (uint16_t)(node - m->table.rows + 1);
}

/* ---- move ---- */

static bool read_slot(struct slice text, uint64_t *out)
{
    while (text.size > 1 && text.data[0] == '0')
        text = slice_of(text.data + 1, text.size - 1);
    return num_parse_u64(text, out);
}

static enum err add_range(const char *text, struct slot_set *slots)
{
    struct slice end = slice_str(text), start = slice_take(&end, '-');
    uint64_t first, last;

    if (!read_slot(start, &first) || !read_slot(strchr(text, '-') != NULL ? end : start, &last) || first > last)
        return err_set(ERR_INVALID, "%s: not a slot range of the form A-B", text);
    for (; first <= last && first < SLOTS; first++)
        slots->has[first] = true;
    if (first == last)
        return err_set(ERR_INVALID, "no master serves %" PRIu64, first);
    return first > last ? OK : err_set(ERR_INVALID, "no master serves %" PRIu64 "-%" PRIu64, first, last);
}

static enum err choose_ranges(const struct slot_map *m, const struct arguments *a, const struct node_row *target, struct slot_set *out)
{
    struct slot_set missing;

    for (size_t i = 0; i < a->ranges.count; i++)
        TRY(add_range(a->ranges.items[i], out));
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        const struct node_row *owner = slot_map_owner(&m->table, slot);

        missing.has[slot] = out->has[slot] && (owner == NULL || !slot_map_is_live_master(owner));
    }
    if (slot_set_count(&missing) > 0)
        return err_set(ERR_INVALID, "no master serves %s", SLOT_SET_TEXT(&missing));
    return transfer_check_idle(m, target, out);
}

static enum err choose_lowest(const struct slot_map *m, const struct arguments *a, const struct node_row *target, struct slot_set *out)
{
    const struct node_row *source;
    long left = a->slots;

    if (a->from == NULL || a->from[0] == '\0' || a->slots == 0)
        return err_set(ERR_INVALID, "move needs --range, or --from and --slots");
    TRY(slot_map_find(m, slice_str(a->from), &source));
    if (source == target)
        return err_set(ERR_INVALID, "--from and --to are the same node");
    if (a->slots > source->slot_count)
        return err_set(ERR_INVALID, "%s has %u slots only", SLOT_MAP_ADDRESS(source), source->slot_count);
    for (unsigned slot = 0; slot < SLOTS; slot++)
        out->has[slot] = slot_map_owner(&m->table, slot) == source && left-- > 0;
    return OK;
}

static enum err move(const struct slot_map *m, const struct arguments *a)
{
    const struct node_row *target;
    struct slot_set chosen = {0};
    uint16_t owners[SLOTS];

    if (a->to == NULL || a->to[0] == '\0')
        return err_set(ERR_INVALID, "move needs --to");
    TRY(regions_require_active(m->session));
    TRY(slot_map_find(m, slice_str(a->to), &target));
    TRY(a->ranges.count > 0 ? choose_ranges(m, a, target, &chosen) : choose_lowest(m, a, target, &chosen));
    for (unsigned slot = 0; slot < SLOTS; slot++)
        owners[slot] = chosen.has[slot] ? owner_number(m, target) : m->table.owners[slot];
    return transfer_run(m, owners, a->simulate);
}

enum err move_command(struct session *s, const struct arguments *a)
{
    return slot_map_run(s, a, move);
}

/* ---- rebalance ---- */

static enum err stale(void)
{
    return err_set(ERR_AGAIN, "the cluster has changed meanwhile: run the command again");
}

static enum err read_weights(const struct slot_map *m, const struct arguments *a, const struct inventory *inventory, struct plan_goal *goal)
{
    for (size_t i = 0; i < a->weights.count; i++) {
        struct slice value = slice_str(a->weights.items[i]), name = slice_take(&value, '=');
        const struct node_row *node;
        double weight;

        if (!num_parse_double(value, &weight) || weight < 0 || !isfinite(weight))
            return err_set(ERR_INVALID, "%s: not ID=WEIGHT", a->weights.items[i]);
        TRY(slot_map_find(m, name, &node));
        if (inventory_find(inventory, node->id) == INVENTORY_NONE)
            return stale();
        goal->wishes[inventory_find(inventory, node->id)].weight = weight;
    }
    for (size_t i = 0; i < inventory->count; i++)
        if (inventory->nodes[i].master == i && !inventory->nodes[i].failed && goal->wishes[i].weight > 0)
            return OK;
    return err_set(ERR_INVALID, "the weights are all 0");
}

static enum err take_step(const struct slot_map *m, const struct inventory *inventory, const struct plan_step *step, bool simulate)
{
    uint16_t owners[SLOTS];

    if (step->kind == PLAN_DONE) {
        puts("nothing to move");
        return OK;
    }
    if (step->kind != PLAN_MOVE)
        return err_set(ERR_INVALID, "%s", step->text);
    memcpy(owners, m->table.owners, sizeof owners);
    for (size_t i = 0; i < step->move_count; i++) {
        const struct node_row *target = node_table_find(&m->table, inventory->nodes[step->moves[i].target].id);

        if (target == NULL)
            return stale();
        for (unsigned k = 0; k < step->moves[i].slot_count; k++)
            owners[step->moves[i].slots[k]] = owner_number(m, target);
    }
    return transfer_run(m, owners, simulate);
}

static enum err balance(const struct slot_map *m, const struct arguments *a, const struct inventory *inventory, enum plan_balance measure)
{
    struct plan_goal goal;
    struct plan_step step;
    enum err e;

    plan_goal_init(&goal, PLAN_JOB_REBALANCE, inventory);
    goal.balance = measure;
    e = read_weights(m, a, inventory, &goal);
    if (e == OK) {
        plan_next(inventory, &goal, &step);
        e = take_step(m, inventory, &step, a->simulate);
        plan_step_fini(&step);
    }
    plan_goal_fini(&goal);
    return e;
}

static enum err balance_slots(const struct slot_map *m, const struct arguments *a)
{
    const struct node_table *t = &m->table;
    struct inventory inventory;
    enum err e;

    inventory_init(&inventory, t->count);
    for (size_t i = 0; i < t->count; i++) {
        const struct node_row *row = &t->rows[i], *master = row->is_master ? row : node_table_find(t, row->master);
        struct inventory_node *n = &inventory.nodes[i];

        snprintf(n->id, sizeof n->id, "%s", row->id);
        snprintf(n->host, sizeof n->host, "%s", row->endpoint.host);
        n->port = row->endpoint.port;
        n->is_member = true;
        n->failed = row->is_failed;
        n->up = !row->is_failed;
        n->complete = n->up && !row->is_master;
        n->master = master != NULL ? (size_t)(master - t->rows) : INVENTORY_NONE;
    }
    for (unsigned slot = 0; slot < SLOTS; slot++)
        inventory.owners[slot] = t->owners[slot] != 0 ? (size_t)t->owners[slot] - 1 : INVENTORY_NONE;
    e = balance(m, a, &inventory, PLAN_BALANCE_SLOTS);
    inventory_fini(&inventory);
    return e;
}

static enum err balance_bytes(const struct slot_map *m, const struct arguments *a)
{
    struct census *census;
    enum err e;

    TRY(census_take(m->admin, &(struct census_options){.seeds = &m->session->first, .seed_count = 1, .slot_bytes = true}, &census));
    e = balance(m, a, &census->inventory, PLAN_BALANCE_LOAD);
    census_free(census);
    return e;
}

static enum err rebalance(const struct slot_map *m, const struct arguments *a)
{
    struct slot_set slots;

    TRY(regions_require_active(m->session));
    TRY(slot_map_check_has_slots(m));
    TRY(slot_map_check_masters(m));
    for (size_t i = 0; i < m->table.count; i++) {
        if (m->table.rows[i].slot_count == 0)
            continue;
        slot_map_slots_of(m, &m->table.rows[i], &slots);
        TRY(transfer_check_idle(m, &m->table.rows[i], &slots));
    }
    return strcmp(a->by, "bytes") == 0 ? balance_bytes(m, a) : balance_slots(m, a);
}

enum err rebalance_command(struct session *s, const struct arguments *a)
{
    if (strcmp(a->by, "slots") != 0 && strcmp(a->by, "bytes") != 0)
        return err_set(ERR_SYNTAX, "--by takes slots or bytes");
    return slot_map_run(s, a, rebalance);
}
