/*
 * relay.c - a connection for each request of a page, closed behind it: its login is never another user's.
 *
 * This node is asked as any other, without a network between: no address, port or TLS is needed. The exception is a visitor who has not
 * signed in while `masteruser` is set: that user may have only the rights that replication needs, so this node answers directly.
 */
#include "server/http/relay.h"

#include <stdio.h>

#include "base/words.h"
#include "cluster/routing.h"
#include "server/cluster/cluster_service.h"
#include "server/conf/config.h"
#include "server/net/login.h"
#include "server/net/loop.h"
#include "server/net/remote.h"
#include "server/node/group_view.h"
#include "server/node/node.h"
#include "server/run/execute.h"
#include "server/run/resp.h"
#include "server/run/resp_scan.h"

/* ---- The connection ---- */

struct place {
    char host[GROUP_VIEW_HOST_SIZE], port[8];
    bool tls, here;
};

static enum err find_in_group(const struct relay *r, struct place *out)
{
    struct group_view group;

    group_view_get(r->node, &group);
    out->tls = config_bool(node_config(r->node), "tls-replication");
    for (int i = 0; i < (int)group.node_count; i++) {
        const struct group_view_node *n = &group.nodes[i];

        if (!slice_is(r->to, n->id))
            continue;
        snprintf(out->host, sizeof out->host, "%s", n->host);
        snprintf(out->port, sizeof out->port, "%u", out->tls ? n->tls_port : n->port);
        out->here = i == group.myself;
        return OK;
    }
    return err_set(ERR_NOT_FOUND, "the group has no such node");
}

static enum err find(const struct relay *r, struct place *out)
{
    struct cluster_service *cluster = node_cluster(r->node);
    const struct cluster_map *map;
    enum err e = ERR_NOT_FOUND;

    *out = (struct place){.tls = config_bool(node_config(r->node), "tls-cluster"), .here = r->to.size == 0};
    if (out->here)
        return OK;
    if (node_is_group(r->node))
        return find_in_group(r, out);
    if (cluster == NULL)
        return err_set(ERR_NOT_FOUND, "this node is not in a cluster");
    map = cluster_service_map(cluster);
    for (size_t i = 0; map != NULL && i < map->node_count && e != OK; i++) {
        const struct routing_node *n = &map->nodes[i];

        if (!slice_is(r->to, n->id))
            continue;
        snprintf(out->host, sizeof out->host, "%s", n->ip);
        snprintf(out->port, sizeof out->port, "%u", out->tls ? n->tls_port : n->port);
        out->here = i == map->myself;
        e = OK;
    }
    cluster_service_map_done(cluster);
    return e == OK ? OK : err_set(e, "the cluster has no such node");
}

/* ---- Requests and replies ---- */

static enum err check_size(size_t bytes, size_t bytes_max)
{
    return bytes > bytes_max ? err_set(ERR_TOO_BIG, "the reply is larger than %zu bytes", bytes_max) : OK;
}

/* The next `count` replies, still in c->in. */
static enum err read_replies(struct remote *c, msec_t timeout_ms, size_t count, size_t bytes_max, struct slice *out)
{
    struct resp_scan scan = {0};

    for (;;) {
        TRY(resp_scan(&scan, slice_of(c->in.data + c->in_at, c->in.size - c->in_at), count));
        if (scan.replies == count)
            break;
        TRY(check_size(c->in.size - c->in_at, bytes_max));
        TRY(remote_more(c, timeout_ms));
    }
    TRY(check_size(scan.at, bytes_max));
    *out = slice_of(c->in.data + c->in_at, scan.at);
    c->in_at += scan.at;
    return OK;
}

static enum err ask(struct remote *c, msec_t timeout_ms, const struct buf *request)
{
    struct slice reply;

    TRY(remote_write(c, buf_slice(request), timeout_ms));
    TRY(read_replies(c, timeout_ms, 1, RELAY_BYTES_MAX, &reply));
    if (reply.data[0] == '-')
        return err_set(ERR_INVALID, "%.*s", (int)reply.size - 3, (const char *)reply.data + 1);
    return OK;
}

static enum err log_in(const struct relay *r, struct remote *c)
{
    struct buf request = {0};
    enum err e = OK;

    if (r->signed_in)
        WORDS(&request, SLICE_LITERAL("HELLO"), SLICE_LITERAL("3"), SLICE_LITERAL("AUTH"), r->user, r->password);
    else if (login_request(node_config(r->node), &request))
        e = ask(c, r->timeout_ms, &request);
    if (!r->signed_in) {
        buf_clear(&request);
        WORDS(&request, SLICE_LITERAL("HELLO"), SLICE_LITERAL("3"));
    }
    if (e == OK)
        e = ask(c, r->timeout_ms, &request);
    buf_free(&request);
    return e;
}

static enum err run(const struct relay *r, struct remote *c, struct buf *replies)
{
    struct slice all;

    TRY(log_in(r, c));
    TRY(remote_write(c, r->commands, r->timeout_ms));
    TRY(read_replies(c, r->timeout_ms, r->count, r->reply_bytes_max, &all));
    buf_append_slice(replies, all);
    return OK;
}

/* ---- Without a connection ---- */

static bool has_masteruser(struct node *n)
{
    struct buf name = {0};
    bool has = config_string(node_config(n), "masteruser", &name)[0] != '\0';

    buf_free(&name);
    return has;
}

/* The session has no user, so access control is not asked. */
static enum err run_directly(const struct relay *r, struct buf *replies)
{
    struct session session = {.node = r->node, .protocol = 3, .reply = SESSION_REPLY_ON, .authenticated = true};
    struct resp_words words = {0};
    struct resp_request request = {.used = 0};
    struct resp_parser parser;
    struct buf commands = {0};
    struct executor x;
    enum err e = OK;

    buf_append_slice(&commands, r->commands);
    resp_init(&parser, commands.size);
    parser.authenticated = true;
    executor_init(&x, r->node, 1, true);
    for (size_t at = 0; at < commands.size && e == OK; at += request.used, words.count = 0) {
        const char *error;

        if (resp_parse(&parser, commands.data + at, commands.size - at, &words, &request, &error) != RESP_REQUEST)
            e = err_set(ERR_PROTOCOL, "a command is not an array of strings");
        else if (execute(&x, &session, words.words + request.first, request.argc, request.raw, NULL, replies) != EXECUTE_DONE)
            e = err_set(ERR_AGAIN, "the node's clients are paused");
        else
            e = check_size(replies->size, r->reply_bytes_max);
    }
    session_fini(&session);
    executor_fini(&x);
    resp_fini(&parser);
    resp_words_free(&words);
    buf_free(&commands);
    return e;
}

enum err relay_run(const struct relay *r, struct buf *replies)
{
    struct remotes *remotes = node_remotes(r->node);
    struct remote here = {0}, *there;
    struct place place;
    enum err e;

    err_clear(); /* some failures have no text */
    TRY(find(r, &place));
    if (place.here && !r->signed_in && has_masteruser(r->node))
        return run_directly(r, replies);
    if (place.here) {
        TRY(workers_connect(r->workers, &here.net.fd));
        e = run(r, &here, replies);
        net_client_close(&here.net);
        buf_free(&here.in);
        return e;
    }
    TRY(remote_take(remotes, &(struct remote_place){slice_str(place.host), place.port, place.tls}, r->timeout_ms, true, &there));
    e = run(r, there, replies);
    remote_give(remotes, there, false);
    return e;
}
