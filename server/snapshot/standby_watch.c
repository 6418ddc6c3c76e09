/*
 * standby_watch.c - the core knows whether a node answers now. The addresses come from the cluster's map or the group's view.
 */
#include "server/snapshot/standby_watch.h"

#include "base/alloc.h"
#include "cluster/region/region.h"
#include "cluster/report.h"
#include "cluster/routing.h"
#include "server/node/group_view.h"
#include "server/node/node.h"
#include "server/snapshot/slot_record.h"
#include "server/snapshot/snapshots.h"

#include <pthread.h>
#include <stdlib.h>

struct answer {
    char id[CLUSTER_ID_SIZE + 1];
    bool is_answering;
    msec_t heard_ms; /* 0: it has not answered this process in this generation */
};

struct answers {
    struct answer *all;
    size_t count;
};

struct standby_watch {
    pthread_mutex_t lock; /* guards the rest */
    uint64_t generation, changes;
    struct answers known;
};

struct standby_watch *standby_watch_new(void)
{
    struct standby_watch *w = xcalloc(1, sizeof *w);

    pthread_mutex_init(&w->lock, NULL);
    return w;
}

void standby_watch_free(struct standby_watch *w)
{
    pthread_mutex_destroy(&w->lock);
    free(w->known.all);
    free(w);
}

/* The nodes usually keep their order, so the search begins at the likely index. */
static const struct answer *answer_find(const struct answers *known, const char *id, size_t likely)
{
    for (size_t i = 0; i < known->count; i++) {
        const struct answer *a = &known->all[(likely + i) % known->count];

        if (strcmp(a->id, id) == 0)
            return a;
    }
    return NULL;
}

struct look {
    struct standby_watch *watch;
    struct answers found;
    msec_t now_ms;
};

static void answer_take(void *look, const char *id, msec_t silence_ms)
{
    struct look *l = look;
    const struct answer *before = answer_find(&l->watch->known, id, l->found.count);
    struct answer a = {.is_answering = silence_ms >= 0, .heard_ms = before != NULL ? before->heard_ms : 0};

    memcpy(a.id, id, CLUSTER_ID_SIZE);
    if (a.is_answering)
        a.heard_ms = l->now_ms - silence_ms;
    l->watch->changes += before == NULL || before->is_answering != a.is_answering;
    ALLOC_GROW_BY_COUNT(l->found.all, l->found.count);
    l->found.all[l->found.count++] = a;
}

void standby_watch_look(struct standby_watch *w, const struct cluster *core)
{
    const struct region_status region = region_status(core);
    struct look l = {.watch = w, .now_ms = clock_ms(CLOCK_REALTIME)};

    pthread_mutex_lock(&w->lock);
    if (region.generation != w->generation)
        w->known.count = 0;
    w->generation = region.generation;
    if (!region.standby)
        report_standby_answers(core, &l, answer_take);
    w->changes += l.found.count < w->known.count;
    free(w->known.all);
    w->known = l.found;
    pthread_mutex_unlock(&w->lock);
}

uint64_t standby_watch_changes(struct standby_watch *w)
{
    uint64_t changes;

    pthread_mutex_lock(&w->lock);
    changes = w->changes;
    pthread_mutex_unlock(&w->lock);
    return changes;
}

static void node_add(struct standby_watch *w, const char *id, struct standby_node node, struct standby_nodes *out)
{
    const struct answer *a;

    pthread_mutex_lock(&w->lock);
    a = answer_find(&w->known, id, out->count);
    node.heard_ms = a == NULL ? 0 : a->is_answering ? STANDBY_IN_CONTACT : a->heard_ms;
    pthread_mutex_unlock(&w->lock);
    standby_nodes_add(out, node);
}

bool standby_watch_list(struct node *n, struct standby_nodes *out)
{
    struct standby_watch *w = snapshots_standby_watch(node_snapshots(n));
    struct group_view view = {.node_count = 0};
    struct slot_record *record = snapshots_slot_record(node_snapshots(n));
    struct buf mapped = {};
    bool is_active = true;

    if (node_is_group(n))
        group_view_get(n, &view);
    for (struct group_view_node *p = view.nodes; p < view.nodes + view.node_count; p++) {
        struct standby_node node = {.host = p->host, .port = p->port, .tls_port = p->tls_port};

        if (node.port == 0 && node.tls_port == 0)
            node.port = node.tls_port = p->listed_port;
        if (p->standby && !p->witness)
            node_add(w, p->id, node, out);
    }
    slot_record_standby_nodes(record, &mapped);
    for (size_t at = 0; at < mapped.size; at += sizeof(struct routing_node)) {
        struct routing_node p;

        memcpy(&p, mapped.data + at, sizeof p);
        is_active &= !slot_record_is_myself(record, p.id);
        node_add(w, p.id, (struct standby_node){.host = p.ip, .port = p.port, .tls_port = p.tls_port}, out);
    }
    buf_free(&mapped);
    return is_active && !view.is_standby;
}
