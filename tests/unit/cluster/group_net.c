/*
 * group_net.c - see group_net.h.
 */
#include "group_net.h"

#include <stdio.h>

#include "base/check.h"

static void post(struct net *net, struct net_end to, enum cluster_event_type type, struct slice bytes)
{
    struct net_event *e = &net->queue[net->tail++ % NET_QUEUE_MAX];

    check(net->tail - net->head < NET_QUEUE_MAX);
    e->to = to;
    e->type = type;
    buf_clear(&e->bytes);
    buf_append_slice(&e->bytes, bytes);
}

static void dial(struct net *net, struct net_end from, unsigned host)
{
    size_t at = 0;

    if (host >= NET_HOSTS || net->hosts[host].core == NULL) {
        post(net, from, CLUSTER_EVENT_LINK_FAILED, slice_str(""));
        return;
    }
    for (; net->ends[at].link != CLUSTER_LINK_NONE; at += 2)
        check(at / 2 + 1 < NET_LINKS_MAX);
    net->ends[at] = from;
    net->ends[at + 1] = (struct net_end){host, CLUSTER_LINK_INBOUND | ++net->last_number};
    post(net, net->ends[at + 1], CLUSTER_EVENT_LINK_ACCEPTED, slice_str(""));
    post(net, from, CLUSTER_EVENT_LINK_UP, slice_str(""));
}

/* Sends the bytes, or closes the link if there are none. CLUSTER_LINK_NONE stands for all links of the host. */
static void transmit(struct net *net, struct net_end from, struct slice bytes)
{
    for (size_t i = 0; i < sizeof net->ends / sizeof *net->ends; i++) {
        struct net_end *end = &net->ends[i], *other = &net->ends[i ^ 1];

        if (end->link == CLUSTER_LINK_NONE || end->host != from.host || (from.link != CLUSTER_LINK_NONE && from.link != end->link))
            continue;
        if (bytes.size > 0 && net->is_cut != NULL && net->is_cut(end->host, other->host))
            continue;
        post(net, *other, bytes.size > 0 ? CLUSTER_EVENT_MESSAGE : CLUSTER_EVENT_LINK_DOWN, bytes);
        if (bytes.size == 0)
            end->link = other->link = CLUSTER_LINK_NONE;
    }
}

static void obey(struct net *net, unsigned host, const struct cluster_action *a)
{
    struct net_host *h = &net->hosts[host];

    check(a->type != CLUSTER_SLOT_LOST && a->type != CLUSTER_FLUSH_DATA);
    if (a->type == CLUSTER_CONNECT) {
        dial(net, (struct net_end){host, a->link}, (unsigned)(a->text[0] - 'a'));
    } else if (a->type == CLUSTER_SEND || a->type == CLUSTER_CLOSE) {
        transmit(net, (struct net_end){host, a->link}, a->bytes);
    } else if (a->type == CLUSTER_PERSIST) {
        buf_clear(&h->nodes_conf);
        buf_append_slice(&h->nodes_conf, a->bytes);
    } else if (a->type == CLUSTER_REPLICATE || a->type == CLUSTER_PROMOTE) {
        memcpy(h->master, a->node, sizeof h->master);
        snprintf(h->master_host, sizeof h->master_host, "%s", a->text != NULL ? a->text : "");
    } else if (a->type == CLUSTER_PAUSE) {
        h->paused = h->report_due = a->until_ms != 0;
    } else if (a->type == CLUSTER_SYNC) {
        h->report_due |= a->view->promise > h->view.promise;
        h->view = *a->view;
    }
}

const char *net_ask(struct net *net, unsigned host, struct cluster_event event)
{
    struct cluster_actions todo = cluster_step(net->hosts[host].core, &event, net->now);

    for (size_t i = 0; i < todo.count; i++)
        obey(net, host, &todo.list[i]);
    if (net->on_step != NULL)
        net->on_step(host, &todo);
    return todo.reply.type == CLUSTER_REPLY_ERROR ? todo.reply.text : "OK";
}

static void report_replication(struct net *net, unsigned host)
{
    struct net_host *h = &net->hosts[host];
    struct cluster_replication r = {.offset = 1, .whole = true, .paused = h->paused, .promise = h->view.promise};
    unsigned master = (unsigned)(h->master_host[0] - 'a');

    r.master = h->master[0] != '\0' ? h->master : NULL;
    r.link_up = master < NET_HOSTS && net->hosts[master].view.leading;
    h->report_due = false;
    if (net->on_report != NULL)
        net->on_report(host, &r);
    net_ask(net, host, (struct cluster_event){.type = CLUSTER_EVENT_REPLICATION, .replication = &r});
    if (r.link_up && net->hosts[master].view.leading) {
        struct sync_event ready = {.type = SYNC_EVENT_READY, .member = h->view.self, .term = h->view.promise};

        net_ask(net, master, (struct cluster_event){.type = CLUSTER_EVENT_SYNC, .sync = &ready});
    }
}

bool net_deliver(struct net *net)
{
    const struct net_event *e = &net->queue[net->head % NET_QUEUE_MAX];

    if (net->head == net->tail)
        return false;
    if (net->hosts[e->to.host].core != NULL) {
        net_ask(net, e->to.host, (struct cluster_event){.type = e->type, .link = e->to.link, .bytes = buf_slice(&e->bytes)});
        if (net->hosts[e->to.host].report_due)
            report_replication(net, e->to.host);
    }
    net->head++;
    return true;
}

static void deliver_all(struct net *net)
{
    while (net_deliver(net))
        continue;
}

void net_tick(struct net *net, unsigned host)
{
    if (net->hosts[host].core == NULL)
        return;
    report_replication(net, host);
    net_ask(net, host, (struct cluster_event){.type = CLUSTER_EVENT_TICK});
}

void net_run(struct net *net, msec_t duration_ms)
{
    deliver_all(net);
    for (msec_t end = net->now + duration_ms; net->now < end;) {
        net->now += CLUSTER_TICK_MS;
        for (unsigned host = 0; host < NET_HOSTS; host++) {
            net_tick(net, host);
            deliver_all(net);
        }
    }
}

void net_start(struct net *net, const char *hosts)
{
    for (; *hosts != '\0'; hosts++) {
        struct net_host *h = &net->hosts[*hosts - 'a'];

        h->options.seed = ++net->last_number;
        h->options.nodes_conf = buf_slice(&h->nodes_conf);
        check(h->core == NULL && cluster_new(&h->options, &h->core) == OK);
        net_ask(net, (unsigned)(*hosts - 'a'), (struct cluster_event){.type = CLUSTER_EVENT_START});
    }
}

void net_kill(struct net *net, const char *hosts)
{
    for (; *hosts != '\0'; hosts++) {
        struct net_host *h = &net->hosts[*hosts - 'a'];

        transmit(net, (struct net_end){.host = (unsigned)(*hosts - 'a')}, slice_str(""));
        cluster_free(h->core);
        *h = (struct net_host){.options = h->options, .nodes_conf = h->nodes_conf};
        h->options.config.group.live_sets = 0;
    }
    deliver_all(net);
}

void net_wipe(struct net *net, const char *hosts)
{
    net_kill(net, hosts);
    for (; *hosts != '\0'; hosts++) {
        struct net_host *h = &net->hosts[*hosts - 'a'];

        buf_free(&h->nodes_conf);
        h->options.copy_id = ++net->last_number;
        h->options.has_data = false;
    }
}

void net_set_list(struct net *net, const char *hosts, const char *nodes, const char *witnesses)
{
    for (; *hosts != '\0'; hosts++) {
        struct net_host *h = &net->hosts[*hosts - 'a'];

        check(group_config_parse(nodes, witnesses, &h->options.config.group) == OK);
        h->options.config.group.live_sets += h->core != NULL;
        if (h->core != NULL)
            net_ask(net, (unsigned)(*hosts - 'a'), (struct cluster_event){.type = CLUSTER_EVENT_CONFIG, .config = &h->options.config});
    }
}

void net_init(struct net *net)
{
    *net = (struct net){.now = 1700000000000};
    for (unsigned host = 0; host < NET_HOSTS; host++) {
        struct cluster_options *o = &net->hosts[host].options;

        cluster_config_default(&o->config);
        o->replication = o->config.sync_replication = true;
        o->config.port = 1;
        o->config.node_timeout_ms = NET_TIMEOUT_MS;
        o->config.group = (struct group_config){.name = "jobs", .bootstrap = true, .server.databases = 16};
    }
    net_wipe(net, "abcdef");
    net_set_list(net, "abcdef", "a:1 b:1 c:1", "");
}

void net_fini(struct net *net)
{
    net_wipe(net, "abcdef");
    for (size_t i = 0; i < NET_QUEUE_MAX; i++)
        buf_free(&net->queue[i].bytes);
}

struct group_report net_report(const struct net *net, unsigned host)
{
    struct group_report report;

    group_report(net->hosts[host].core, &report);
    return report;
}
