/*
 * promotion_scene.c - see promotion_scene.h.
 */
#include "promotion_scene.h"

#include <stdio.h>

#include "cluster/model/node.h"
#include "cluster/region/region_state.h"

enum { PATIENCE_MS = 30000 };

struct regions regions;
static struct net *const net = &regions.net;

static bool is_apart(unsigned host)
{
    return strchr(regions.apart, 'a' + (int)host) != NULL;
}

static bool is_cut(unsigned from, unsigned to)
{
    return is_apart(from) != is_apart(to);
}

static const char *send_event(unsigned host, struct region_event event)
{
    return net_ask(net, host, (struct cluster_event){.type = CLUSTER_EVENT_REGION, .region = &event});
}

/* ---- The drivers ---- */

bool regions_serves(unsigned host)
{
    const struct net_host *h = &net->hosts[host];

    return h->core != NULL && node_is_voter(h->core->myself) && !h->paused && (cluster_is_group(h->core) ? h->view.leading : h->core->ok);
}

/* NET_HOSTS if the host has no link to a master. */
static unsigned upstream_of(unsigned host)
{
    const unsigned master = (unsigned)(net->hosts[host].master_host[0] - 'a');
    const struct cluster *c = master < NET_HOSTS ? net->hosts[master].core : NULL;

    if (c == NULL || regions.data[host].frozen || is_cut(host, master) || !node_is_voter(c->myself))
        return NET_HOSTS;
    return c->generation == net->hosts[host].core->generation ? master : NET_HOSTS;
}

static void on_step(unsigned host, const struct cluster_actions *done)
{
    for (const struct cluster_action *a = done->list; done->count > 0 && a < done->list + done->count; a++) {
        regions.saves += a->type == CLUSTER_PERSIST && a->sync;
        if (a->type == CLUSTER_REGION && a->region->status != NULL && !promotion_is_undecided(net->hosts[host].core))
            regions.data[host].frozen = false; /* a new process */
        if (a->type == CLUSTER_REGION && a->region->promotion != NULL)
            regions.data[host].frozen = regions.data[host].confirms_freeze = a->region->promotion->freeze;
        net->hosts[host].report_due |= a->type == CLUSTER_OFFSET_WANTED || regions.data[host].confirms_freeze;
    }
}

/* Replicas in the master's region get each write at once, so only a change of the region can lose one. */
static void acknowledge_write(unsigned host)
{
    const struct cluster *c = net->hosts[host].core;
    uint64_t *acknowledged = &regions.acknowledged[c->owner[0] != c->myself];
    struct host_data *data = &regions.data[host];

    regions.lost_write |= data->offset != *acknowledged;
    *acknowledged = ++data->offset;
    data->holdings.leaving_count = 0;
    data->holdings.parts[0].stamp = (struct stamp){c->generation, (uint64_t)net->now, net->now};
    memcpy(data->holdings.parts[0].slots, c->myself->slots, SLOT_BYTES);
    for (unsigned other = 0; other < NET_HOSTS; other++)
        if ((other < D) == (host < D) && (cluster_is_group(c) || (other % 3 == 1) == (host % 3 == 1)))
            regions.data[other].offset = data->offset;
}

static void on_report(unsigned host, struct cluster_replication *r)
{
    static struct holdings_event event;
    struct host_data *data = &regions.data[host];
    const unsigned master = upstream_of(host);

    if (regions_serves(host) && net->hosts[host].core->generation > 0)
        acknowledge_write(host);
    if (master != NET_HOSTS && !data->lags) {
        data->offset = regions.data[master].offset;
        data->holdings = regions.data[master].holdings;
    }
    r->offset = data->offset;
    r->link_up = master != NET_HOSTS;
    r->health = data->damaged ? HEALTH_DAMAGED : 0;
    event.applied = data->holdings;
    send_event(host, (struct region_event){.holdings = &event});
    if (data->confirms_freeze) {
        data->confirms_freeze = false;
        send_event(host, (struct region_event){.promotion = &(struct promotion_event){.op = PROMOTION_FROZEN}});
    }
}

/* ---- Running ---- */

const char *regions_send(unsigned host, enum promotion_op op, bool force)
{
    const struct promotion_event command = {.op = op, .force = force, .region = slice_str(host < D ? "west" : "east"), .timeout_ms = 1000};

    return send_event(host, (struct region_event){.promotion = &command});
}

void regions_step(void)
{
    if (net_deliver(net))
        return;
    regions.turn = (regions.turn + 1) % NET_HOSTS;
    if (regions.turn == 0)
        net->now += CLUSTER_TICK_MS;
    net_tick(net, regions.turn);
}

const char *regions_outcome(unsigned host)
{
    const struct cluster *c = net->hosts[host].core;

    for (msec_t end = net->now + PATIENCE_MS; promotion_phase_is_running(promotion_status(c).phase); regions_step())
        check(net->now < end);
    return promotion_status(c).phase == PROMOTION_DONE ? "OK" : promotion_status(c).error;
}

bool regions_shows(unsigned host, const char *text)
{
    struct buf status = {0};
    bool found;

    promotion_print_status(net->hosts[host].core, &status);
    found = slice_contains(buf_slice(&status), text);
    buf_free(&status);
    return found;
}

static const char *settled_region(void)
{
    const struct cluster *first = NULL;

    for (unsigned host = 0; host < NET_HOSTS; host++) {
        const struct cluster *c = net->hosts[host].core;

        if (c == NULL || is_apart(host))
            continue;
        first = first != NULL ? first : c;
        if (c->generation == 0 || c->generation != first->generation || promotion_is_undecided(c) ||
            promotion_phase_is_running(promotion_status(c).phase) ||
            !regions_serves(upstream_of(host) != NET_HOSTS ? upstream_of(host) : host))
            return NULL;
    }
    return first != NULL ? region_active(first) : NULL;
}

const char *regions_settle(void)
{
    for (msec_t end = net->now + PATIENCE_MS; net->now < end;) {
        const bool was_settled = settled_region() != NULL;

        net_run(net, CLUSTER_TICK_MS);
        if (was_settled && settled_region() != NULL)
            return settled_region();
    }
    return "none";
}

/* ---- Setting up ---- */

static void write_nodes_conf(unsigned host)
{
    struct buf *out = &net->hosts[host].nodes_conf;

    for (unsigned n = 0; n < NET_HOSTS; n++) {
        const unsigned shard = n % 3 == 1;

        buf_append_format(out, "%040u %c:1@10001,,shard-id=%040u %s", n + 1, 'a' + n, shard + 10, n == host ? "myself," : "");
        if (n == shard)
            buf_append_format(out, "master - 0 0 %u connected %s\n", shard + 1, shard == 0 ? "0-8191" : "8192-16383");
        else
            buf_append_format(out, "slave %040u 0 0 0 connected\n", shard + 1);
    }
    buf_append_str(out, "vars currentEpoch 2 lastVoteEpoch 0\n");
}

void regions_set_up(enum layout layout)
{
    memset(&regions, 0, sizeof regions);
    regions.apart = "";
    net_init(net);
    net->on_step = on_step;
    net->on_report = on_report;
    net->is_cut = is_cut;
    net_set_list(net, "abcdef", "east/a:1 east/b:1 east/c:1 west/d:1 west/e:1 west/f:1", "");
    for (unsigned host = 0; host < NET_HOSTS; host++) {
        struct cluster_config *config = &net->hosts[host].options.config;

        snprintf(config->region, sizeof config->region, "%s", host < D ? "east" : "west");
        if (layout == LAYOUT_CLUSTER) {
            config->group = (struct group_config){0};
            config->sync_replication = config->allow_replica_migration = false;
            config->announce_ip[0] = (char)('a' + host);
            write_nodes_conf(host);
        }
    }
    net_start(net, "abcdef");
    check(strcmp(regions_settle(), "east") == 0);
}

void regions_tear_down(void)
{
    net_fini(net);
}
