/*
 * rehearse.c - begins and ends the rehearsal of a promotion. The nodes isolate themselves, so an interrupted run harms nothing.
 */
#include "base/check.h"
#include "base/net/subnet.h"
#include "cluster/admin/census.h"
#include "cluster/admin/info_text.h"
#include "cluster/admin/waiter.h"
#include "tools/cluster/activity.h"
#include "tools/cluster/commands.h"
#include "tools/cluster/regions.h"

#include <stdio.h>

enum { POLL_TIMEOUT_MS = 2000, TEXT_SIZE = 128 };

struct rehearsal {
    struct session *session;
    const struct arguments *arguments;
    const struct census *census;
    const char *region;
    bool begins;
    struct buf clients; /* with a terminator once it is complete */
};

typedef enum err node_step(struct rehearsal *r, const struct census_node *n);

static bool is_in_rehearsal(struct slice info)
{
    return info_text_is(info, "region_rehearsal", "1");
}

static bool has_to_restart(const struct rehearsal *r, const struct census_node *n)
{
    return n->answered && is_in_rehearsal(census_info(n)) != r->begins;
}

static enum err for_each_node(struct rehearsal *r, node_step *step)
{
    for (const struct census_node *n = r->census->nodes; n < r->census->nodes + r->census->count; n++)
        if (census_node_is_in(n, r->region))
            TRY(step(r, n));
    return OK;
}

/* The value of "name=value" in a line of CLIENT LIST. */
static struct slice client_field(struct slice line, const char *name)
{
    while (line.size > 0) {
        struct slice field = slice_take(&line, ' ');

        if (slice_is(slice_take(&field, '='), name))
            return field;
    }
    return line;
}

/* ---- Checks ---- */

static enum err require_answer(struct rehearsal *r, const struct census_node *n)
{
    if (n->answered)
        return OK;
    if (!r->begins && n->row.has_lost_address) {
        session_complain("warning: %s has lost its data directory. Replace it if cairn-cluster check still reports it",
                         NET_ENDPOINT_TEXT(&n->endpoint));
        return OK;
    }
    return err_set(ERR_IO, "%s does not answer (%s). %s", NET_ENDPOINT_TEXT(&n->endpoint), n->problem,
                   r->begins ? "A rehearsal needs all nodes of the standby region"
                             : "The nodes that answer have left the rehearsal. Run the command again when that one is back");
}

/* The promoted copies of an earlier rehearsal must not meet new ones. */
static enum err require_standby(struct rehearsal *r, const struct census_node *n)
{
    const struct slice info = census_info(n);

    if (info_text_field(info, "region_rehearsal").data == NULL)
        return err_set(ERR_INVALID, "%s is loading, or its version is too old for a rehearsal", NET_ENDPOINT_TEXT(&n->endpoint));
    if (is_in_rehearsal(info))
        return OK;
    if (!info_text_is(info, "region_role", "standby"))
        return err_set(ERR_INVALID, "%s is not a standby node", NET_ENDPOINT_TEXT(&n->endpoint));
    for (const struct census_node *m = r->census->nodes; m < r->census->nodes + r->census->count; m++)
        if (is_in_rehearsal(census_info(m)) && !info_text_is(census_info(m), "region_role", "standby"))
            return err_set(ERR_INVALID, "%s is still in an earlier rehearsal: end that first", NET_ENDPOINT_TEXT(&m->endpoint));
    return OK;
}

/* Nodes, tools and monitoring are recognized by their last command. */
static bool is_application(struct slice line)
{
    const struct slice flags = client_field(line, "flags");

    return !slice_contains(flags, "M") && !slice_contains(flags, "S") && activity_is_application_command(client_field(line, "cmd"));
}

/* An application that is connected now would reconnect to the same address, and so change sides. */
static enum err require_no_applications(struct rehearsal *r, const struct census_node *n)
{
    char address[TEXT_SIZE] = "";
    struct answer list;

    if (!has_to_restart(r, n) || r->arguments->force)
        return OK;
    TRY(ADMIN_ASK(&r->session->admin, &n->endpoint, &list, "CLIENT", "LIST"));
    for (struct slice rest = buf_slice(&list.text); rest.size > 0 && address[0] == '\0';) {
        const struct slice line = slice_take(&rest, '\n');

        if (is_application(line))
            info_text_copy(address, sizeof address, client_field(line, "addr"));
    }
    answer_free(&list);
    if (address[0] == '\0' && !(r->begins && info_text_number(census_info(n), "proxy_forwarded_clients") > 0))
        return OK;
    return err_set(ERR_INVALID, "an application is connected to %s from %s, and %s. Stop it first, or add --force",
                   NET_ENDPOINT_TEXT(&n->endpoint), address[0] != '\0' ? address : "its proxy port",
                   r->begins ? "would be cut off from production" : "would be led to production after the rehearsal");
}

/* ---- Who may connect ---- */

static void add_client(struct rehearsal *r, struct slice item)
{
    char text[TEXT_SIZE];

    info_text_copy(text, sizeof text, item);
    if (r->clients.size > 0 && info_text_lists(buf_slice(&r->clients), text))
        return;
    if (r->clients.size > 0)
        buf_append_byte(&r->clients, ',');
    buf_append_slice(&r->clients, item);
}

/* Takes "ip:port" or "[ip]:port". */
static void add_host(struct rehearsal *r, struct slice address)
{
    const bool is_ipv6 = slice_skip(&address, "[");

    add_client(r, slice_take(&address, is_ipv6 ? ']' : ':'));
}

/* The node, and this machine as the node sees it. */
static enum err add_both_ends(struct rehearsal *r, const struct census_node *n)
{
    struct answer own;

    TRY(ADMIN_ASK(&r->session->admin, &n->endpoint, &own, "CLIENT", "INFO"));
    add_client(r, slice_str(n->ip));
    add_host(r, client_field(buf_slice(&own.text), "laddr"));
    add_host(r, client_field(buf_slice(&own.text), "addr"));
    answer_free(&own);
    return OK;
}

/* ---- Restarts ---- */

/* The node may stop before its reply has left. */
static enum err ask_to_restart(struct rehearsal *r, const struct census_node *n)
{
    const struct admin *a = &r->session->admin;
    struct net_call call = {.to = n->endpoint};
    enum err e;

    if (!has_to_restart(r, n))
        return OK;
    if (r->begins)
        NET_CALL_ADD(&call, "CLUSTER", "REGION", "REHEARSE", (const char *)r->clients.data);
    else
        NET_CALL_ADD(&call, "CLUSTER", "REGION", "ENDREHEARSAL");
    a->call(a->context, &call, 1);
    e = call.error == ERR_IO ? OK : net_call_result(&call);
    net_call_fini(&call);
    return e;
}

static enum err check_restarted(struct rehearsal *r, const struct census_node *n)
{
    const struct admin *a = &r->session->admin;
    struct net_call call = {.to = n->endpoint, .timeout_ms = POLL_TIMEOUT_MS};
    struct slice info;
    enum err e = OK;

    NET_CALL_ADD(&call, "INFO");
    a->call(a->context, &call, 1);
    info = buf_slice(&net_call_reply(&call, 0)->text);
    if (call.error != OK && call.error != ERR_IO)
        e = net_call_result(&call);
    else if (!info_text_is(info, "loading", "0") || slice_equal(info_text_field(info, "run_id"), info_text_field(census_info(n), "run_id")))
        e = ERR_AGAIN;
    else if (is_in_rehearsal(info) != r->begins)
        e = err_set(ERR_IO, "%s has restarted as it was; rehearsal_failed in its log has the reason", NET_ENDPOINT_TEXT(&n->endpoint));
    net_call_fini(&call);
    return e;
}

static enum err await_restart(struct rehearsal *r, const struct census_node *n)
{
    struct waiter w = {.admin = &r->session->admin};
    enum err e = OK;

    while (has_to_restart(r, n) && (e = check_restarted(r, n)) == ERR_AGAIN)
        TRY(waiter_pause(&w, "%s restarts", NET_ENDPOINT_TEXT(&n->endpoint)));
    return e;
}

static enum err restart_all(struct rehearsal *r)
{
    TRY(for_each_node(r, ask_to_restart));
    return for_each_node(r, await_restart);
}

/* ---- The command ---- */

static enum err begin(struct rehearsal *r)
{
    enum err e;

    TRY(for_each_node(r, require_answer));
    TRY(for_each_node(r, require_standby));
    TRY(for_each_node(r, require_no_applications));
    for (size_t i = 0; i < r->arguments->clients.count; i++)
        add_client(r, slice_str(r->arguments->clients.items[i]));
    TRY(for_each_node(r, add_both_ends));
    buf_append_byte(&r->clients, '\0');
    if (r->census->is_rehearsal && r->arguments->clients.count > 0)
        session_complain("warning: nodes that are in the rehearsal already keep their earlier --clients");
    if ((e = restart_all(r)) == OK)
        e = regions_promote_rehearsal(r->session);
    if (e != OK)
        return err_context(e, "the rehearsal has not begun completely, so repeat the command or end it");
    printf("The region %s serves a disposable copy. It receives nothing from production until you end the rehearsal.\n", r->region);
    return OK;
}

static enum err end(struct rehearsal *r)
{
    TRY(for_each_node(r, require_no_applications));
    TRY(restart_all(r));
    TRY(for_each_node(r, require_answer));
    printf("The rehearsal is over, and its writes are discarded.\n");
    return OK;
}

static enum err run(struct rehearsal *r)
{
    const struct census_node *first = &r->census->nodes[r->census->seed];

    check(r->census->nodes != NULL);
    if (r->census->is_rehearsal || info_text_is(census_info(first), "region_role", "standby"))
        r->region = first->row.region;
    /* A node may have been down while the rest of its region left the rehearsal and was promoted. */
    for (size_t i = 0; i < r->census->count && r->region == NULL && !r->begins; i++)
        if (is_in_rehearsal(census_info(&r->census->nodes[i])))
            r->region = r->census->nodes[i].row.region;
    if (r->region == NULL)
        return err_set(ERR_INVALID, "%s is not a standby node%s", NET_ENDPOINT_TEXT(&r->session->first),
                       r->begins ? ": name a node of the standby region" : ", and no node that answers is in a rehearsal");
    TRY(census_require_seed_is_member(&r->session->admin, r->census, r->region));
    return r->begins ? begin(r) : end(r);
}

enum err rehearse_command(struct session *s, const struct arguments *a)
{
    struct rehearsal r = {.session = s, .arguments = a, .begins = strcmp(a->words.items[0], "begin") == 0};
    struct census *c;
    enum err e;

    if (!r.begins && (strcmp(a->words.items[0], "end") != 0 || a->clients.count > 0))
        return err_set(ERR_SYNTAX, "rehearse takes begin or end, and only begin takes --clients");
    for (size_t i = 0; i < a->clients.count; i++)
        if (subnet_list_check(slice_str(a->clients.items[i])) != OK)
            return err_context(ERR_SYNTAX, "--clients");
    TRY(census_take(&s->admin,
                    &(struct census_options){.seeds = &s->first, .seed_count = 1, .crosses_rehearsal = true, .takes_removed_seed = true},
                    &c));
    r.census = c;
    e = run(&r);
    buf_free(&r.clients);
    census_free(c);
    return e;
}
