/*
 * seed_poll.c - it logs in as masteruser, and needs only INFO and CLUSTER SHARDS, which that user runs for other purposes too.
 */
#include "server/repair/seed_poll.h"

#include "base/clock.h"
#include "base/rng.h"
#include "cluster/admin/info_text.h"
#include "server/node/node.h"
#include "server/repair/lookup.h"
#include "server/repair/node_admin.h"

#include <stdio.h>

enum { TIMEOUT_MS = 2000 };
enum { ASK_INFO, ASK_SHARDS };

struct sample {
    struct net_call calls[SEED_POLL_MAX];
    size_t count, offered;
    struct rng rng;
};

/* Reservoir sampling. */
static void offer(struct sample *s, const struct net_endpoint *address)
{
    const size_t at = s->count < SEED_POLL_MAX ? s->count++ : (size_t)rng_below(&s->rng, s->offered + 1);

    s->offered++;
    if (at < SEED_POLL_MAX)
        s->calls[at].to = *address;
}

static void resolve(struct seed_poll *p, struct task *t, uint16_t port, struct sample *out)
{
    const msec_t until_ms = clock_steady_ms() + TIMEOUT_MS;
    char **words;
    const size_t count = config_words(node_config(t->node), "cluster-seeds", &words);
    struct net_endpoint name;

    for (size_t i = 0; i < count; i++)
        if (p->lookups[i] == NULL && seed_list_parse(words[i], port, &name))
            p->lookups[i] = lookup_new(&name);
    for (size_t i = 0; i < count && p->lookups[i] != NULL; i++) {
        const struct net_endpoint *addresses = NULL;
        size_t found = 0;
        const enum err e = lookup_wait(p->lookups[i], until_ms, &t->thread.stopping, &addresses, &found);

        if (e != OK)
            snprintf(p->problem, sizeof p->problem, "%s: %s", words[i], err_text());
        for (size_t k = 0; k < found; k++)
            offer(out, &addresses[k]);
        if (e != ERR_AGAIN) {
            lookup_free(p->lookups[i]);
            p->lookups[i] = NULL;
        }
    }
    config_words_free(words, count);
}

/* Redis, Valkey and older versions show their bus port only in CLUSTER NODES. */
static enum err read_older_seed(const struct admin *a, struct seed *s)
{
    const struct node_row *itself;
    struct answer nodes;
    enum err e;

    TRY(ADMIN_ASK(a, &s->address, &nodes, "CLUSTER", "NODES"));
    e = node_table_read_nodes(&s->members, buf_slice(&nodes.text));
    answer_free(&nodes);
    itself = node_table_myself(&s->members);
    if (e == OK && itself != NULL) {
        memcpy(s->id, itself->id, sizeof s->id);
        s->bus_port = itself->bus_port;
        s->has_joined = itself->slot_count > 0 || !itself->is_master;
    }
    return e;
}

static enum err read_seed(const struct admin *a, const struct net_call *call, struct seed *s)
{
    const struct slice info = buf_slice(&net_call_reply(call, ASK_INFO)->text);

    *s = (struct seed){.address = call->to};
    TRY(net_call_result(call));
    if (info_text_field(info, "cluster_bus_port").data == NULL) {
        TRY(read_older_seed(a, s));
    } else {
        TRY(node_table_read_shards(&s->members, net_call_reply(call, ASK_SHARDS), a->tls));
        TRY(node_table_read_standby(&s->members, info, a->tls));
        s->generation = info_text_number(info, "region_generation");
        s->is_standby = info_text_is(info, "region_role", "standby");
        info_text_copy(s->id, sizeof s->id, info_text_field(info, "node_id"));
        s->bus_port = (uint16_t)info_text_number(info, "cluster_bus_port");
        s->has_joined = info_text_is(info, "cluster_joined", "1");
        s->repairs = info_text_field(info, "self_repair_in_charge").size > 0 && info_text_is(info, "self_repair_paused", "0");
    }
    return s->id[0] != '\0' && s->bus_port != 0 ? OK : err_set(ERR_PROTOCOL, "%s does not name itself", NET_ENDPOINT_TEXT(&s->address));
}

static void drop_result(struct seed_poll *p)
{
    while (p->count > 0)
        node_table_fini(&p->seeds[--p->count].members);
    p->problem[0] = '\0';
}

/* After a promotion, the old region knows neither the new members nor the forgotten ones. Nor does a standby whose link is cut. */
static void distrust_stale_seeds(struct seed_poll *p)
{
    for (struct seed *s = p->seeds; s < p->seeds + p->count; s++)
        for (const struct seed *other = p->seeds; other < p->seeds + p->count; other++)
            if (other->has_joined && node_table_find(&other->members, s->id) != NULL &&
                (other->generation != s->generation ? other->generation > s->generation : s->is_standby && !other->is_standby))
                s->has_joined = false;
}

void seed_poll_run(struct seed_poll *p, struct task *t)
{
    const struct node_admin_options options = {.workers = t->workers, .timeout_ms = TIMEOUT_MS, .cancelled = &t->thread.stopping};
    struct node_admin *a = node_admin_open(t->node, &options);
    struct sample sample = {0};

    drop_result(p);
    rng_seed(&sample.rng, (uint64_t)clock_us(CLOCK_MONOTONIC));
    resolve(p, t, a->self.port, &sample);
    for (size_t i = 0; i < sample.count; i++) {
        NET_CALL_ADD(&sample.calls[i], "INFO", "replication", "repair", "region", "standby");
        NET_CALL_ADD(&sample.calls[i], "CLUSTER", "SHARDS");
    }
    a->admin.call(a->admin.context, sample.calls, sample.count);
    for (size_t i = 0; i < sample.count; i++) {
        if (read_seed(&a->admin, &sample.calls[i], &p->seeds[p->count]) == OK) {
            p->count++;
        } else {
            snprintf(p->problem, sizeof p->problem, "%s", err_text());
            node_table_fini(&p->seeds[p->count].members);
        }
        net_call_fini(&sample.calls[i]);
    }
    distrust_stale_seeds(p);
    node_admin_close(a);
}

void seed_poll_fini(struct seed_poll *p)
{
    drop_result(p);
    for (size_t i = 0; i < SEED_LIST_MAX; i++) {
        lookup_free(p->lookups[i]);
        p->lookups[i] = NULL;
    }
}
