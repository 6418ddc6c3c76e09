/*
 * operation.c - what all operations share: guarded commands, and waiting for the gossip.
 */
#include "base/alloc.h"
#include "cluster/admin/info_text.h"
#include "cluster/admin/operation_priv.h"
#include "cluster/admin/provision.h"
#include "cluster/admin/waiter.h"

enum err operation_outcome(enum err e)
{
    return e == ERR_IO ? ERR_AGAIN : e;
}

enum err operation_info(const struct operation *op, const struct census_node *n, const char *section, struct answer *out)
{
    answer_free(out);
    return operation_outcome(ADMIN_ASK(op->admin, &n->endpoint, out, "INFO", section));
}

/* This field and CLUSTER GUARDED came with the same version. */
static bool has_guards(const struct census_node *n)
{
    return info_text_field(census_info(n), "sync_member_ids").data != NULL;
}

enum err operation_confirm_unchanged(const struct operation *op, const struct census_node *n)
{
    static const char *const fields[] = {"run_id", "role", "master_host", "master_port", "master_link_status"};
    struct answer info = {0};
    enum err e = operation_info(op, n, "default", &info);

    for (size_t i = 0; i < sizeof fields / sizeof *fields && e == OK; i++)
        if (!slice_equal(info_text_field(buf_slice(&info.text), fields[i]), info_text_field(census_info(n), fields[i])))
            e = err_set(ERR_AGAIN, "%s has changed since the plan was made", ADDRESS_OF(n));
    answer_free(&info);
    return e;
}

enum err operation_send(const struct operation *op, const struct census_node *to, const char *const *words, size_t count)
{
    struct net_call call = {.to = to->endpoint};
    const char **all;
    size_t at = 0;
    enum err e;

    all = xcalloc(count + 3, sizeof *all);
    all[at++] = "CLUSTER";
    if (has_guards(to)) {
        all[at++] = "GUARDED";
        all[at++] = to->row.id;
    }
    memcpy(all + at, words, count * sizeof *words);
    net_call_add_str(&call, all, at + count);
    free(all);
    op->admin->call(op->admin->context, &call, 1);
    e = operation_outcome(net_call_result(&call));
    if (e != OK && call.error == OK && strstr(err_text(), ": NOPERM ") == NULL && strstr(err_text(), ": NOAUTH ") == NULL)
        e = ERR_AGAIN;
    net_call_fini(&call);
    return e;
}

enum err operation_send_in_role(const struct operation *op, const char *subcommand, const char *argument)
{
    const char *master = info_text_is(census_info(op->node), "role", "master") ? "-" : op->node->row.master;

    if (has_guards(op->node))
        return operation_send(op, op->node, NET_WORDS("MASTER", master, subcommand, argument));
    TRY(operation_confirm_unchanged(op, op->node));
    return operation_send(op, op->node, NET_WORDS(subcommand, argument));
}

void operation_ask_for_view(const struct census *c, struct net_call *call)
{
    NET_CALL_ADD(call, "CLUSTER", "NODES");
    if (c->active_region[0] != '\0')
        NET_CALL_ADD(call, "INFO", "standby");
}

enum err operation_read_view(const struct net_call *call, struct node_table *view)
{
    TRY(operation_outcome(net_call_result(call)));
    TRY(node_table_read_nodes(view, buf_slice(&net_call_reply(call, 0)->text)));
    return node_table_read_standby(view, buf_slice(&net_call_reply(call, 1)->text), false);
}

enum err operation_ask_view(const struct operation *op, const struct census_node *n, operation_condition *holds, bool *out)
{
    struct node_table *view = xcalloc(1, sizeof *view);
    struct net_call call = {.to = n->endpoint};
    enum err e;

    operation_ask_for_view(op->census, &call);
    op->admin->call(op->admin->context, &call, 1);
    e = operation_read_view(&call, view);
    *out = e == OK && holds(op, view);
    node_table_fini(view);
    free(view);
    net_call_fini(&call);
    return e;
}

enum err operation_await(const struct operation *op, const char *what, operation_condition *holds)
{
    const struct census_node *const asked[] = {op->node, op->other, &op->census->nodes[op->census->seed]};
    struct waiter w = {.admin = op->admin, .patience_ms = OPERATION_GOSSIP_MS};
    enum err e;

    for (size_t i = 0; i < sizeof asked / sizeof(const struct census_node *);) {
        bool done = asked[i] == NULL;

        if (!done)
            TRY(operation_ask_view(op, asked[i], holds, &done));
        if (done)
            i++;
        else if ((e = waiter_pause(&w, "%s %s", ADDRESS_OF(op->node), what)) != OK)
            return e == ERR_BUSY ? err_set(ERR_AGAIN, "waiting until %s %s", ADDRESS_OF(op->node), what) : e;
    }
    return OK;
}

enum err operation_provision(const struct operation *op, const struct census_node *from, const struct census_node *to)
{
    const struct census *c = op->census;
    struct provision p = {.from = &from->endpoint, .to = &to->endpoint, .is_group = c->kind == CENSUS_GROUP};

    if (from->row.is_standby == to->row.is_standby)
        p.archive_from = p.from;
    for (const struct census_node *n = c->nodes; n < c->nodes + c->count && p.archive_from == NULL; n++)
        if (n != to && n->is_member && n->row.is_standby == to->row.is_standby && n->answered &&
            (info_text_is(census_info(n), "archive_enabled", "1") || !info_text_is(census_info(to), "archive_enabled", "1")))
            p.archive_from = &n->endpoint;
    return operation_outcome(provision_settings(op->admin, &p));
}
