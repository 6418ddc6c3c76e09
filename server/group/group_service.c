/*
 * group_service.c - publishes the view of the group after every step of the core.
 *
 * (1) When this node stops serving as the master of a term, its clients are closed. Blocked workers and subscribers send nothing, so no
 *     error reply could make them look for the new master.
 * (2) The core stands still while its disk hangs. Its peers give up on it after a node timeout, and so does the thread here.
 */
#include "server/group/group_service.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/background.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "cluster/group/group.h"
#include "engine/set/txn/txn.h"
#include "server/client/clients.h"
#include "server/client/fence.h"
#include "server/cluster/cluster_service.h"
#include "server/conf/config.h"
#include "server/group/group_gate.h"
#include "server/group/group_settings.h"
#include "server/node/group_view.h"
#include "server/node/node.h"
#include "server/replication/repl.h"
#include "server/run/call.h"
#include "server/run/registry.h"

enum {
    STANDSTILL_MIN_MS = 1000,
    FORCE_EXTRA_MS = 5000,
    FAILOVER_MAX_MS = 24 * 3600 * 1000,
};

static_assert((int)GROUP_PEERS_MAX <= (int)GROUP_VIEW_NODES_MAX, "the view holds every node of the report");

struct group_service {
    struct node *node;
    size_t timeout_option;
    struct background thread;

    pthread_mutex_t lock; /* guards the rest */
    struct group_view view;
    msec_t stepped_ms;                    /* 0: never */
    msec_t served_ms;                     /* when a master was last seen to serve; 0: never */
    char last_master[GROUP_VIEW_ID_SIZE]; /* the id of that master */
    bool has_master_role;                 /* clients may have been sent here, and told that this node is a master */
};

/* ---- Publishing ---- */

/* An operator whose command ends the term must still get its reply. */
static bool ends_terms(const struct command *command)
{
    static const char *const names[] = {"failover", "syncset", "shutdown", "cluster|region"};

    for (size_t i = 0; i < sizeof names / sizeof *names && command != NULL; i++)
        if (strcmp(command->name, names[i]) == 0)
            return true;
    return false;
}

static void collect_client(void *ids, const struct client_snapshot *client)
{
    if ((client->kind & (CLIENT_NORMAL | CLIENT_PUBSUB)) != 0 && !ends_terms(client->command))
        buf_append(ids, &client->id, sizeof client->id);
}

static size_t close_clients(struct clients *clients)
{
    struct buf ids = {0};
    size_t count;

    clients_list(clients, collect_client, &ids);
    count = clients_kill(clients, (const void *)ids.data, ids.size / sizeof(uint64_t));
    buf_free(&ids);
    return count;
}

/* Sentinel clients check the role only when they connect. One that did so after the term ended would stay with a replica for good. */
static void close_clients_on_demotion(struct group_service *s)
{
    if (!node_is_replica(s->node)) {
        s->has_master_role |= s->view.master != GROUP_VIEW_NOBODY && s->view.master == s->view.myself;
    } else if (s->has_master_role) {
        s->has_master_role = false;
        (void)close_clients(node_clients(s->node));
    }
}

/* Under the lock. The gate closes first, so that no client can begin to wait after the others have been closed. */
static void publish(struct group_service *s)
{
    const uint64_t before = group_view_own_term(s->node);
    uint64_t term;

    group_view_publish(s->node, &s->view);
    term = group_view_own_term(s->node);
    if (term != before && before != 0) {
        const size_t closed = close_clients(node_clients(s->node));

        log_event(LOG_WARNING, "group_master_ended term=%llu clients_closed=%zu", (unsigned long long)before, closed);
    }
    if (term != before && term != 0)
        log_event(LOG_NOTICE, "group_master_began term=%llu", (unsigned long long)term);
    close_clients_on_demotion(s);
}

/* ---- From the report to the view ---- */

static void set_text(char *out, size_t size, const char *text)
{
    memset(out, 0, size);
    memcpy(out, text, strnlen(text, size - 1));
}

static void read_node(const struct group_report_node *from, const struct group_report_node *own, struct group_view_node *to)
{
    set_text(to->id, sizeof to->id, from->id);
    set_text(to->host, sizeof to->host, from->address->host);
    set_text(to->region, sizeof to->region, from->region);
    to->standby = from->standby;
    to->listed_port = from->address->port;
    to->port = from->port;
    to->tls_port = from->tls_port;
    to->joined = from->joined;
    to->witness = from->witness;
    to->reachable = from->reachable;
    to->connected = from->connected;
    to->member = from->member;
    to->serves = from->serves;
    to->offset = from->offset;
    to->silent_ms = from->silent_ms;
    if (from->server == NULL)
        return;
    to->proxy_port = from->server->proxy_port;
    to->tls_proxy_port = from->server->tls_proxy_port;
    to->sentinel_port = from->server->sentinel_port;
    to->tls_sentinel_port = from->server->tls_sentinel_port;
    if (own != NULL && own->server != NULL && from->connected)
        to->differing_settings = group_settings_compare(own->server, from->server, own->standby == from->standby);
}

static void read_report(const struct group_report *report, struct group_view *view)
{
    const struct group_report_node *own = report->myself != GROUP_NOBODY ? &report->nodes[report->myself] : NULL;

    set_text(view->id, sizeof view->id, report->id);
    set_text(view->waiting_for, sizeof view->waiting_for, report->waiting_for);
    view->term = report->term;
    view->myself = report->myself != GROUP_NOBODY ? report->myself : GROUP_VIEW_NOBODY;
    view->master = report->master != GROUP_NOBODY ? report->master : GROUP_VIEW_NOBODY;
    view->quorum = report->quorum;
    view->is_witness = report->kind == GROUP_KIND_WITNESS;
    view->is_standby = report->standby;
    view->standby_is_unlisted = report->standby_is_unlisted;
    view->has_majority = report->has_majority;
    view->withholds_data = report->withholds_data;
    view->failing_over = report->failing_over;
    view->node_count = report->node_count;
    memset(view->nodes, 0, sizeof view->nodes);
    for (unsigned i = 0; i < report->node_count; i++)
        read_node(&report->nodes[i], own, &view->nodes[i]);
}

/* Under the lock. A node in a minority cannot know whether the master that it sees has been replaced. */
static void judge_master(struct group_service *s, msec_t now_ms)
{
    const bool is_fenced = clients_are_fenced(node_clients(s->node));
    struct group_view *view = &s->view;
    const struct group_view_node *master;

    if (view->master != GROUP_VIEW_NOBODY && (!view->has_majority || (is_fenced && view->master == view->myself)))
        view->nodes[view->master].serves = false;
    if ((master = group_view_serving_master(view)) != NULL) {
        view->failovers += s->served_ms != 0 && strcmp(s->last_master, master->id) != 0;
        s->served_ms = now_ms;
        memcpy(s->last_master, master->id, sizeof s->last_master);
    }
    view->ports_open = view->has_majority && !is_fenced && s->served_ms != 0 && (now_ms - s->served_ms) / 2 <= view->node_timeout_ms;
}

static void on_step(void *context, struct cluster *core)
{
    struct group_service *s = context;
    struct group_report report;

    group_report(core, &report);
    pthread_mutex_lock(&s->lock);
    s->stepped_ms = clock_steady_ms();
    s->view.node_timeout_ms = config_int_at(node_config(s->node), s->timeout_option);
    read_report(&report, &s->view);
    judge_master(s, s->stepped_ms);
    publish(s);
    pthread_mutex_unlock(&s->lock);
}

static void watch_for_standstill(void *context)
{
    struct group_service *s = context;

    while (background_wait(&s->thread, CLUSTER_TICK_MS)) {
        const msec_t now_ms = clock_steady_ms();

        pthread_mutex_lock(&s->lock);
        if (s->view.has_majority && now_ms - s->stepped_ms > s->view.node_timeout_ms && now_ms - s->stepped_ms > STANDSTILL_MIN_MS) {
            s->view.has_majority = false;
            set_text(s->view.waiting_for, sizeof s->view.waiting_for, "This node has stopped reading the cluster bus. Check its disk.");
        }
        judge_master(s, now_ms); /* the watchdog may have fenced the clients */
        publish(s);
        pthread_mutex_unlock(&s->lock);
    }
}

/* ---- FAILOVER ---- */

enum err group_service_failover(struct call *c)
{
    struct failover_words words = {0};
    struct group_failover request;
    struct cluster_reply reply;
    struct buf text = {0};
    enum err e;

    TRY(repl_failover_parse(c, &words));
    if (txn_open_in_this_thread()) /* the owner of the cluster service's lock may be waiting for these slots */
        return reply_error(c, "ERR Command not allowed inside a transaction");
    if (words.force && (!words.has_timeout || !words.has_target))
        return reply_error(c, "ERR FAILOVER with force option requires both a timeout and target HOST and IP.");
    if (words.has_target && (words.port < 1 || words.port > UINT16_MAX))
        return reply_error(c, "ERR FAILOVER target HOST and PORT is not a replica.");
    request = (struct group_failover){.abort = words.abort,
                                      .host = words.has_target ? words.host : NULL,
                                      .port = (uint16_t)words.port,
                                      .timeout_ms = words.timeout_ms < FAILOVER_MAX_MS ? words.timeout_ms : FAILOVER_MAX_MS};
    if (words.force) /* it goes on after the timeout, but never to a target that lacks a write */
        request.timeout_ms += FORCE_EXTRA_MS;
    cluster_service_step(node_bus(c->node), &(struct cluster_event){.type = CLUSTER_EVENT_GROUP_FAILOVER, .failover = &request}, &reply,
                         &text);
    e = reply.type == CLUSTER_REPLY_ERROR ? reply_error(c, "%s", reply.text) : reply_ok(c);
    buf_free(&text);
    return e;
}

/* ---- Life ---- */

static bool has_functions(struct node *n)
{
    const struct node_functions *functions = node_functions(n);
    void *libraries = functions->open(n);
    struct slice source;
    const bool found = functions->source(libraries, 0, &source) != ERR_NOT_FOUND;

    functions->close(libraries);
    return found;
}

struct group_service *group_service_new(struct node *n, struct cluster_service_options *options)
{
    struct group_service *s = xcalloc(1, sizeof *s);

    s->node = n;
    s->timeout_option = option_find(SLICE_LITERAL("cluster-node-timeout"));
    pthread_mutex_init(&s->lock, NULL);
    group_view_get(n, &s->view);
    options->has_data = repl_key_count(node_replication(n)) > 0 || has_functions(n);
    options->route = group_gate_route;
    options->observer = on_step;
    options->observer_context = s;
    check(background_start(&s->thread, "group", watch_for_standstill, s) == OK);
    return s;
}

void group_service_free(struct group_service *s)
{
    if (s == NULL)
        return;
    background_stop(&s->thread);
    pthread_mutex_destroy(&s->lock);
    free(s);
}
