/*
 * perform.c - the operations of each kind of step, and the check that the cluster has come to rest.
 */
#include "cluster/admin/perform.h"

#include "base/alloc.h"
#include "cluster/admin/info_text.h"
#include "cluster/admin/operation_priv.h"
#include "cluster/admin/waiter.h"

enum { VIEWS_AT_ONCE = 32 };

static const struct census_node *node_at(const struct census *c, size_t index)
{
    return index < c->count ? &c->nodes[index] : NULL;
}

/* The node's guard protects the last copy. This keeps a second planner from taking the copies above that. */
static enum err require_copies(const struct operation *op, const struct plan_step *step)
{
    const struct census_node *master = node_at(op->census, step->former_master);
    struct answer info = {0};
    unsigned copies = 1;

    if (master == NULL || step->copies_left <= 1)
        return OK;
    TRY(operation_info(op, master, "replication", &info));
    for (struct slice rest = buf_slice(&info.text); rest.size > 0;)
        copies += info_text_lists(slice_take(&rest, '\n'), "state=online");
    answer_free(&info);
    if (copies < step->copies_left + op->census->inventory.nodes[step->node].complete)
        return err_set(ERR_AGAIN, "the shard of %s has fewer copies than the plan expects", ADDRESS_OF(master));
    return OK;
}

static enum err perform_moves(struct operation op, const struct plan_step *step)
{
    bool *slots = xmalloc(SLOTS * sizeof *slots);
    enum err e = OK;

    op.slots = slots;
    for (size_t m = 0; m < step->move_count; m++)
        op.later_bytes += step->moves[m].bytes;
    for (size_t m = 0; m < step->move_count && e == OK; m++) {
        const struct plan_move *move = &step->moves[m];

        memset(slots, 0, SLOTS * sizeof *slots);
        for (unsigned i = 0; i < move->slot_count; i++)
            slots[move->slots[i]] = true;
        op.later_bytes -= move->bytes;
        op.node = &op.census->nodes[step->kind == PLAN_ASSIGN ? move->target : move->source];
        op.other = step->kind == PLAN_ASSIGN ? NULL : &op.census->nodes[move->target];
        e = step->kind == PLAN_ASSIGN ? operation_assign(&op) : operation_move(&op);
    }
    free(slots);
    return e;
}

static enum err await_loading(const struct operation *op)
{
    struct waiter w = {.admin = op->admin};
    struct answer info = {0};
    enum err e;

    while ((e = operation_info(op, op->node, "persistence", &info)) == OK && info_text_is(buf_slice(&info.text), "loading", "1")) {
        w.done_bytes = info_text_number(buf_slice(&info.text), "loading_loaded_bytes");
        w.total_bytes = info_text_number(buf_slice(&info.text), "loading_total_bytes");
        if ((e = waiter_pause(&w, "%s loads its data", ADDRESS_OF(op->node))) != OK)
            break;
    }
    answer_free(&info);
    return e;
}

static enum err perform_wait(const struct operation *op, const struct plan_step *step)
{
    if (op->node != NULL && info_text_is(census_info(op->node), "loading", "1") &&
        !info_text_is(census_info(op->node), "master_sync_in_progress", "1"))
        return await_loading(op);
    if (op->node != NULL && info_text_is(census_info(op->node), "master_link_status", "down"))
        return operation_await_copy(op);
    for (size_t i = 0; op->node != NULL && i < op->node->migrations.count; i++)
        if (census_migration_is_running(&op->node->migrations.items[i]))
            return operation_await_migrations(op);
    return err_set(ERR_AGAIN, "%s", step->text);
}

enum err perform_step(const struct admin *a, const struct census *c, const struct plan_step *step)
{
    const struct operation op = {.admin = a, .census = c, .node = node_at(c, step->node), .other = node_at(c, step->other)};

    switch (step->kind) {
    case PLAN_DONE:
        return OK;
    case PLAN_WAIT:
        return perform_wait(&op, step);
    case PLAN_JOIN:
        return operation_join(&op);
    case PLAN_ASSIGN:
    case PLAN_MOVE:
        return perform_moves(op, step);
    case PLAN_REPLICATE:
        TRY(require_copies(&op, step));
        return operation_replicate(&op);
    case PLAN_FAILOVER:
        return operation_fail_over(&op);
    case PLAN_REMOVE:
        TRY(require_copies(&op, step));
        return operation_remove(&op);
    case PLAN_REFUSED:
    case PLAN_RESTART:
        break;
    }
    return err_set(ERR_INVALID, "%s", step->text);
}

/* ---- Settling ---- */

/* No job waits for a standby node that is cut off, or that waits for the rest of its region. */
static bool takes_part(const struct census *c, const struct census_node *n)
{
    return n->is_member && n->answered && !census_node_has_left(c, n) && !(n->row.is_standby && n->row.is_failed) &&
           !census_doubts_promotion(census_info(n));
}

static enum err check_report(const struct census *c, size_t index, bool all_answer)
{
    const struct census_node *n = &c->nodes[index];
    const struct risk_list *witnesses = &c->inventory.nodes[index].witnesses;

    if (info_text_is(census_info(n), "cluster_state", "fail") || info_text_is(census_info(n), "group_state", "waiting"))
        return err_set(ERR_AGAIN, "%s does not serve yet", ADDRESS_OF(n));
    if (all_answer && n->row.slot_count > 0 && info_text_is(census_info(n), "sync_state", "starting"))
        return err_set(ERR_AGAIN, "%s is still starting synchronous replication", ADDRESS_OF(n));
    for (unsigned i = 0; i < witnesses->count && n->row.slot_count > 0; i++)
        if (witnesses->nodes[i] == INVENTORY_NONE)
            return err_set(ERR_AGAIN, "%s has not replaced a removed witness yet", ADDRESS_OF(n));
    return OK;
}

/*
 * Waits until every member has the cluster's identity, without which an empty node could connect this cluster to another one. Redis, older
 * versions and a lone master draw no identity.
 */
static enum err check_identity(const struct census *c)
{
    const struct census_node *lacking = NULL;
    size_t members = 0, slots = 0;

    for (const struct census_node *n = c->nodes; n < c->nodes + c->count; n++) {
        if (!n->is_member || n->row.is_standby)
            continue;
        if (!takes_part(c, n) || info_text_field(census_info(n), "cluster_identity").data == NULL)
            return OK;
        members++;
        slots += n->row.slot_count;
        if (info_text_is(census_info(n), "cluster_identity", "0"))
            lacking = n;
    }
    if (c->kind != CENSUS_CLUSTER || lacking == NULL || members == 1 || slots < SLOTS)
        return OK;
    return err_set(ERR_AGAIN, "%s has no cluster identity yet", ADDRESS_OF(lacking));
}

static enum err check_view(const struct census *c, const struct net_call *call, struct node_table *view)
{
    TRY(operation_read_view(call, view));
    for (const struct census_node *n = c->nodes; n < c->nodes + c->count; n++) {
        const struct node_row *row = node_table_find(view, n->row.id);

        if (!takes_part(c, n))
            continue;
        if (row == NULL)
            return err_set(ERR_AGAIN, "%s does not know %s yet; " OPERATION_BAN_HINT, NET_ENDPOINT_TEXT(&call->to), ADDRESS_OF(n));
        if (row->is_failed || row->is_suspected || row->slot_count != n->row.slot_count || strcmp(row->master, n->row.master) != 0)
            return err_set(ERR_AGAIN, "%s does not see %s in its present role yet", NET_ENDPOINT_TEXT(&call->to), ADDRESS_OF(n));
    }
    return OK;
}

static enum err check_views(const struct admin *a, const struct census *c, size_t first)
{
    struct net_call *calls = xcalloc(VIEWS_AT_ONCE, sizeof *calls);
    struct node_table *view = xcalloc(1, sizeof *view);
    size_t count = 0;
    enum err e = OK;

    for (size_t i = first; i < c->count && i < first + VIEWS_AT_ONCE; i++) {
        if (!takes_part(c, &c->nodes[i]))
            continue;
        calls[count].to = c->nodes[i].endpoint;
        operation_ask_for_view(c, &calls[count++]);
    }
    a->call(a->context, calls, count);
    for (size_t i = 0; i < count; i++) {
        if (e == OK)
            e = check_view(c, &calls[i], view);
        node_table_fini(view);
        net_call_fini(&calls[i]);
    }
    free(view);
    free(calls);
    return e;
}

enum err perform_check_settled(const struct admin *a, const struct census *c)
{
    bool all_answer = true;

    for (size_t i = 0; i < c->count; i++)
        all_answer &= !c->nodes[i].is_member || c->nodes[i].row.is_standby || takes_part(c, &c->nodes[i]);
    for (size_t i = 0; i < c->count; i++)
        if (takes_part(c, &c->nodes[i]) && !c->nodes[i].row.is_standby)
            TRY(check_report(c, i, all_answer));
    for (size_t first = 0; first < c->count && c->kind == CENSUS_CLUSTER; first += VIEWS_AT_ONCE)
        TRY(check_views(a, c, first));
    return check_identity(c);
}
