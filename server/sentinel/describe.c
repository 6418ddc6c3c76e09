/*
 * describe.c - writes the fields of instances and of INFO.
 *
 * Fields about machinery that a group does not have, such as Sentinel's scripts and votes, have the values of an idle Sentinel. Every age
 * is the time since the last message from that node on the cluster bus.
 */
#include "server/sentinel/describe.h"

#include <inttypes.h>

#include "base/version.h"
#include "server/run/call.h"
#include "server/run/reply.h"
#include "server/sentinel/session.h"

/* ---- Instances ---- */

struct fields {
    struct call *call;
    size_t count;
};

static struct call *field(struct fields *f, const char *name)
{
    f->count++;
    (void)reply_bulk_str(f->call, name);
    return f->call;
}

static void text(struct fields *f, const char *name, const char *value)
{
    (void)reply_bulk_str(field(f, name), value);
}

static void number(struct fields *f, const char *name, int64_t value)
{
    (void)reply_bulk_int(field(f, name), value);
}

static void common_fields(struct fields *f, const struct sentinel_view *view, const struct sentinel_instance *instance)
{
    const struct group_view_node *node = instance->node;
    const char *role = sentinel_role_name(instance->role);
    struct buf value = {0};

    sentinel_instance_name(view, instance, &value);
    (void)reply_bulk(field(f, "name"), buf_slice(&value));
    text(f, "ip", node->host);
    number(f, "port", instance->port);
    text(f, "runid", node->id);
    buf_clear(&value);
    buf_append_format(&value, "%s%s%s", instance->down ? "s_down," : "", role, node->connected ? "" : ",disconnected");
    (void)reply_bulk(field(f, "flags"), buf_slice(&value));
    buf_free(&value);
    number(f, "link-pending-commands", 0);
    number(f, "link-refcount", 1);
    number(f, "last-ping-sent", 0);
    number(f, "last-ok-ping-reply", node->silent_ms);
    number(f, "last-ping-reply", node->silent_ms);
    if (instance->down)
        number(f, "s-down-time", node->silent_ms > view->group.node_timeout_ms ? node->silent_ms - view->group.node_timeout_ms : 0);
    number(f, "down-after-milliseconds", view->group.node_timeout_ms);
    if (instance->role == SENTINEL_PEER)
        return;
    number(f, "info-refresh", node->silent_ms);
    text(f, "role-reported", role);
    number(f, "role-reported-time", node->silent_ms);
}

enum err sentinel_describe(struct call *c, const struct sentinel_view *view, const struct sentinel_instance *instance, bool tls)
{
    struct sentinel_instance master = sentinel_view_master(view, tls);
    struct fields f = {.call = c};
    size_t mark = reply_defer(c);

    common_fields(&f, view, instance);
    switch (instance->role) {
    case SENTINEL_MASTER:
        number(&f, "config-epoch", (int64_t)view->term);
        number(&f, "num-slaves", (int64_t)sentinel_view_list(view, SENTINEL_REPLICA, tls).count);
        number(&f, "num-other-sentinels", (int64_t)sentinel_view_list(view, SENTINEL_PEER, tls).count);
        number(&f, "quorum", view->group.quorum);
        number(&f, "failover-timeout", 2 * view->group.node_timeout_ms);
        number(&f, "parallel-syncs", 1);
        break;
    case SENTINEL_REPLICA:
        number(&f, "master-link-down-time", master.down ? master.node->silent_ms : 0);
        text(&f, "master-link-status", instance->down || master.down ? "err" : "ok");
        text(&f, "master-host", master.node->host);
        number(&f, "master-port", master.port);
        number(&f, "slave-priority", instance->node->member ? 100 : 0); /* 0 means that it cannot be elected */
        number(&f, "slave-repl-offset", (int64_t)instance->node->offset);
        number(&f, "replica-announced", 1);
        break;
    case SENTINEL_PEER:
        number(&f, "last-hello-message", instance->node->silent_ms);
        text(&f, "voted-leader", "?");
        number(&f, "voted-leader-epoch", 0);
        break;
    }
    reply_defer_map(c, mark, f.count);
    return OK;
}

const char *sentinel_own_id(const struct sentinel_view *view)
{
    return view->group.myself != GROUP_VIEW_NOBODY ? view->group.nodes[view->group.myself].id : "";
}

/* ---- INFO ---- */

/* Writes the heading of a section if the request asks for that section. */
static bool begin_section(const struct call *c, const char *name, struct buf *out)
{
    bool is_wanted = c->argc == 1;

    for (const struct slice *word = c->argv + 1; word < c->argv + c->argc; word++)
        is_wanted |= slice_is(*word, name) || slice_is(*word, "default") || slice_is(*word, "all") || slice_is(*word, "everything");
    if (is_wanted)
        buf_append_format(out, "%s# %s\r\n", out->size > 0 ? "\r\n" : "", name);
    return is_wanted;
}

enum err sentinel_info(struct call *c, const struct sentinel_facts *facts, bool tls)
{
    const struct sentinel_view *view = facts->view;
    struct sentinel_instance master = sentinel_view_master(view, tls);
    struct buf out = {0};

    if (begin_section(c, "Server", &out)) {
        buf_append_format(&out, "redis_version:%s\r\ncairn_version:%s\r\nredis_mode:sentinel\r\n", facts->redis_version, CAIRN_VERSION);
        buf_append_format(&out, "run_id:%s\r\ntcp_port:%d\r\nuptime_in_seconds:%" PRId64 "\r\n", sentinel_own_id(view),
                          tls ? facts->tls_port : facts->port, facts->uptime_s);
    }
    if (begin_section(c, "Clients", &out))
        buf_append_format(&out, "connected_clients:%" PRIu64 "\r\nmaxclients:%" PRIu64 "\r\n", facts->connections, facts->connections_max);
    if (begin_section(c, "Stats", &out))
        buf_append_format(&out, "total_connections_received:%" PRIu64 "\r\nrejected_connections:%" PRIu64 "\r\n", facts->accepted,
                          facts->rejected);
    if (begin_section(c, "Sentinel", &out)) {
        buf_append_str(&out,
                       "sentinel_masters:1\r\nsentinel_tilt:0\r\nsentinel_tilt_since_seconds:-1\r\nsentinel_total_tilt:0\r\n"
                       "sentinel_running_scripts:0\r\nsentinel_scripts_queue_length:0\r\nsentinel_simulate_failure_flags:0\r\n");
        buf_append_format(&out, "master0:name=%s,status=%s,address=%s:%u,slaves=%zu,sentinels=%zu\r\n", view->group.name,
                          master.down ? "sdown" : "ok", master.node->host, master.port,
                          sentinel_view_list(view, SENTINEL_REPLICA, tls).count, sentinel_view_list(view, SENTINEL_PEER, tls).count + 1);
    }
    (void)reply_bulk(c, out.size > 0 ? buf_slice(&out) : SLICE_LITERAL("")); /* Sentinel sends no verbatim string in RESP3 */
    buf_free(&out);
    return OK;
}
