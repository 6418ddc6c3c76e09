/*
 * activity.c - asks the nodes of the active region twice. Whatever is not known to be idle counts as being in use.
 */
#include "tools/cluster/activity.h"

#include "base/alloc.h"
#include "cluster/admin/info_text.h"

#include <stdio.h>

enum { ASK_INFO, ASK_STATUS };
enum { PROBE_MS = 3000, WATCH_MS = 2000, NAMED_MAX = 6, NAME_SIZE = 32 };

bool activity_is_application_command(struct slice name)
{
    static const char others[] =
        "NULL,acl,auth,client,cluster,command,config,hello,info,latency,memory,ping,proxy,psync,quit,replconf,role,slowlog";
    char text[NAME_SIZE];

    info_text_copy(text, sizeof text, slice_take(&name, '|'));
    return !info_text_lists(slice_str(others), text);
}

static struct slice text_of(const struct net_call *call, size_t index)
{
    return buf_slice(&net_call_reply(call, index)->text);
}

static uint64_t application_calls(struct slice info)
{
    uint64_t calls = 0;

    while (info.size > 0) {
        struct slice line = slice_take(&info, '\n');

        if (slice_skip(&line, "cmdstat_") && activity_is_application_command(slice_take(&line, ':')))
            calls += info_text_item_number(line, "calls");
    }
    return calls;
}

/* A node that refuses the question, or is still loading, may serve clients too. One that has yielded in a switchover does not. */
static bool may_serve(const struct census *c, const struct net_call *call)
{
    const struct slice status = text_of(call, ASK_STATUS);

    if (call->error != OK)
        return call->error == ERR_INVALID;
    if (net_call_reply(call, ASK_STATUS)->kind != ANSWER_BULK)
        return true;
    return info_text_is(status, "region", c->active_region) && info_text_is(status, "role", "active") &&
           !info_text_is(status, "state", "yielded");
}

static bool standby_has_writes(const struct census *c, struct slice info)
{
    const uint64_t written = info_text_number(info, "region_last_write_offset");

    for (const struct census_node *n = c->nodes; n < c->nodes + c->count; n++)
        if (n->row.is_standby && info_text_number(census_info(n), "master_repl_offset") >= written &&
            slice_equal(info_text_field(census_info(n), "master_replid"), info_text_field(info, "master_replid")))
            return true;
    return written == 0;
}

static const char *use_of(const struct census *c, struct slice before, struct slice after)
{
    if (info_text_field(before, "region_last_write_offset").size == 0 || info_text_field(after, "region_last_write_offset").size == 0)
        return "does not show whether it is in use";
    if (!standby_has_writes(c, after))
        return "may have writes that the standby lacks";
    if (application_calls(before) != application_calls(after) || info_text_number(after, "blocked_clients") > 0 ||
        info_text_number(after, "pubsub_clients") > 0)
        return "is serving clients";
    return NULL;
}

static enum err ask(const struct admin *a, struct net_call *calls, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        calls[i].timeout_ms = PROBE_MS;
        NET_CALL_ADD(&calls[i], "INFO", "default", "commandstats", "standby");
        NET_CALL_ADD(&calls[i], "CLUSTER", "REGION", "STATUS");
    }
    a->call(a->context, calls, count);
    for (size_t i = 0; i < count; i++)
        if (calls[i].error == ERR_CLOSED)
            return net_call_result(&calls[i]);
    return OK;
}

static void name_nodes(const struct census *c, const struct net_call *calls, size_t count, struct activity *out)
{
    struct buf text = {0};

    buf_append_format(&text, "the active region %s still answers this machine at", c->active_region);
    for (size_t i = 0; i < count && i < NAMED_MAX; i++)
        buf_append_format(&text, "%s %s", i > 0 ? "," : "", NET_ENDPOINT_TEXT(&calls[i].to));
    if (count > NAMED_MAX)
        buf_append_format(&text, " and %zu more", count - NAMED_MAX);
    info_text_copy(out->answering, sizeof out->answering, buf_slice(&text));
    buf_free(&text);
}

static struct slice removals_of(const struct net_call *call)
{
    return info_text_field(text_of(call, ASK_STATUS), "removed_nodes");
}

/* One node that knows of a removal is enough, because it passes that on. */
static void note_removals(const struct net_call *call, struct activity *out)
{
    out->has_removed_standby |= info_text_is(text_of(call, ASK_STATUS), "removed_standby", "1");
    buf_append_slice(&out->removed, removals_of(call));
    buf_append_byte(&out->removed, ',');
    for (struct slice rest = text_of(call, ASK_INFO); rest.size > 0;) {
        struct slice line = slice_take(&rest, '\n');

        if (slice_starts(slice_take(&line, ':'), "standby_node")) {
            buf_append_slice(&out->listed, info_text_item(line, "id"));
            buf_append_byte(&out->listed, ',');
        }
    }
}

bool activity_has_removed(const struct activity *a, struct slice ids)
{
    bool any_removed = false, any_member = false;

    while (ids.size > 0) {
        char id[NODE_TABLE_ID_SIZE];

        if (!node_table_read_id(slice_take(&ids, ','), id))
            continue;
        if (info_text_lists(buf_slice(&a->removed), id))
            any_removed = true;
        else
            any_member |= info_text_lists(buf_slice(&a->listed), id);
    }
    return a->has_removed_standby || (any_removed && !any_member);
}

void activity_fini(struct activity *a)
{
    buf_free(&a->removed);
    buf_free(&a->listed);
    buf_free(&a->standby_removals);
}

/* The table drops an address at which another node answers, such as one of a restored cluster. The standby copies still have it. */
static struct net_endpoint last_address_of(const struct census *c, const struct census_node *active)
{
    struct net_endpoint e = active->endpoint;

    for (const struct census_node *n = c->nodes; n < c->nodes + c->count && e.port == 0; n++) {
        if (!census_node_is_standby_of(n, active))
            continue;
        info_text_copy(e.host, sizeof e.host, info_text_field(census_info(n), "master_host"));
        e.port = e.host[0] != '\0' ? (uint16_t)info_text_number(census_info(n), "master_port") : 0;
    }
    return e;
}

/* The census gives failed nodes too little time for a distant site, so its answers from there are not used. */
static enum err watch(const struct admin *a, const struct census *c, struct net_call *first, struct net_call *second, struct activity *out)
{
    size_t asked = 0, answering = 0;

    for (const struct census_node *n = c->nodes; n < c->nodes + c->count; n++)
        if (!n->row.is_standby && last_address_of(c, n).port != 0)
            first[asked++].to = last_address_of(c, n);
    TRY(ask(a, first, asked));
    for (size_t i = 0; i < asked; i++) {
        if (!may_serve(c, &first[i]))
            continue;
        second[answering++].to = first[i].to;
        note_removals(&first[i], out);
    }
    if (answering == 0)
        return OK;
    name_nodes(c, second, answering, out);
    TRY(a->wait(a->context, WATCH_MS));
    TRY(ask(a, second, answering));
    for (size_t i = 0; i < asked && out->use[0] == '\0'; i++) {
        const char *use = may_serve(c, &first[i]) ? use_of(c, text_of(&first[i], ASK_INFO), text_of(second++, ASK_INFO)) : NULL;

        if (use != NULL)
            snprintf(out->use, sizeof out->use, "%s %s", NET_ENDPOINT_TEXT(&first[i].to), use);
    }
    return OK;
}

/* Whether any answer says that the node at this address has been removed. */
static bool is_reported_removed(const struct census *c, const struct net_endpoint *at, const struct net_call *calls, size_t count)
{
    for (const struct census_node *n = c->nodes; n < c->nodes + c->count; n++)
        for (size_t i = 0; i < count && census_node_is_at(n, at); i++)
            if (info_text_lists(removals_of(&calls[i]), n->row.id))
                return true;
    return false;
}

/*
 * The standby nodes have the active region's list of removed nodes too, and outlast that region. A removed node may know of another one's
 * removal. It comes last, because the operator is told to turn to the first node that knows.
 */
static enum err ask_standby(const struct admin *a, const struct census *c, struct net_call *calls, struct activity *out)
{
    const uint64_t generation = info_text_number(census_info(&c->nodes[c->seed]), "region_generation");
    struct buf from_removed = {0};
    size_t count = 0;

    for (const struct census_node *n = c->nodes; n < c->nodes + c->count && c->kind == CENSUS_CLUSTER; n++)
        if (n->row.is_standby && n->answered && info_text_number(census_info(n), "region_generation") >= generation)
            calls[count++].to = n->endpoint;
    TRY(ask(a, calls, count));
    for (size_t i = 0; i < count; i++) {
        const struct slice removed = removals_of(&calls[i]);

        if (removed.size > 0)
            buf_append_format(is_reported_removed(c, &calls[i].to, calls, count) ? &from_removed : &out->standby_removals, "%s %.*s\n",
                              NET_ENDPOINT_TEXT(&calls[i].to), (int)removed.size, (const char *)removed.data);
    }
    buf_append_slice(&out->standby_removals, buf_slice(&from_removed));
    buf_free(&from_removed);
    return OK;
}

struct slice activity_standby_remover(const struct activity *a, struct slice ids)
{
    while (ids.size > 0) {
        char id[NODE_TABLE_ID_SIZE];

        if (!node_table_read_id(slice_take(&ids, ','), id))
            continue;
        for (struct slice rest = buf_slice(&a->standby_removals); rest.size > 0;) {
            struct slice removed = slice_take(&rest, '\n'), address = slice_take(&removed, ' ');

            if (info_text_lists(removed, id))
                return address;
        }
    }
    return (struct slice){0};
}

enum err activity_probe(const struct admin *a, const struct census *c, struct activity *out)
{
    struct net_call *calls = xcalloc(3 * c->count, sizeof *calls);
    enum err e;

    *out = (struct activity){0};
    e = watch(a, c, calls, calls + c->count, out);
    if (e == OK && out->answering[0] == '\0')
        e = ask_standby(a, c, calls + 2 * c->count, out);
    for (size_t i = 0; i < 3 * c->count; i++)
        net_call_fini(&calls[i]);
    free(calls);
    return e;
}
