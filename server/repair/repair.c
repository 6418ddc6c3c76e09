/*
 * repair.c - owns the two tasks, and connects them to the directives, to INFO and to the readiness probe.
 */
#include "server/repair/repair.h"

#include "base/alloc.h"
#include "server/cluster/cluster_service.h"
#include "server/conf/config.h"
#include "server/node/health.h"
#include "server/node/node.h"
#include "server/repair/controller.h"
#include "server/repair/seeds.h"
#include "server/repair/task.h"
#include "server/stat/watch.h"

struct repair {
    struct task seeds, controller;
};

static void write_info(void *context, struct buf *out)
{
    struct repair *r = context;
    struct outlook o = {0};

    if (node_cluster(r->seeds.node) != NULL)
        task_look(&r->seeds, &o);
    buf_append_format(out, "cluster_joined:%d\r\ncluster_identity:%llu\r\ncluster_bus_port:%u\r\n", o.has_joined,
                      (unsigned long long)o.identity, o.bus_port);
    task_print(&r->seeds, out);
    task_print(&r->controller, out);
    buf_append_format(out, "self_repair_in_charge:%s\r\nself_repair_paused:%d\r\nself_repair_steps:%llu\r\nself_repair_failures:%llu\r\n",
                      o.in_charge, o.is_paused, atomic_load(&r->controller.steps), atomic_load(&r->controller.failures));
}

static void read_standby(void *out, struct cluster *core)
{
    outlook_print_standby(core, out);
}

static void write_standby(void *node, struct buf *out)
{
    if (node_cluster(node) != NULL)
        cluster_service_read(node_cluster(node), read_standby, out);
}

static void reconfigure(struct task *t)
{
    atomic_store(&t->reconfigured, true);
    background_wake(&t->thread);
}

static enum err on_seeds(void *context, struct config *c)
{
    (void)c;
    reconfigure(&((struct repair *)context)->seeds);
    return OK;
}

static enum err on_goal(void *context, struct config *c)
{
    (void)c;
    reconfigure(&((struct repair *)context)->controller);
    return OK;
}

struct repair *repair_new(struct node *n)
{
    static const char *const goal[] = {
        "cluster-repair",      "cluster-repair-copies", "cluster-repair-spares", "cluster-repair-replace-after",
        "cluster-repair-user", "cluster-repair-auth",
    };
    struct repair *r;

    if (!node_is_cluster(n))
        return NULL;
    r = xcalloc(1, sizeof *r);
    task_init(&r->seeds, n, "seeds");
    task_init(&r->controller, n, "self_repair");
    watch_section_add(node_watch(n), "repair", write_info, r);
    watch_section_add(node_watch(n), "standby", write_standby, n);
    config_on_change(node_config(n), "cluster-seeds", CONFIG_APPLY, on_seeds, r);
    for (size_t i = 0; i < sizeof goal / sizeof *goal; i++)
        config_on_change(node_config(n), goal[i], CONFIG_APPLY, on_goal, r);
    return r;
}

enum err repair_start(struct repair *r, struct workers *workers)
{
    if (r == NULL)
        return OK;
    r->seeds.workers = r->controller.workers = workers;
    TRY(background_start(&r->seeds.thread, "seeds", seeds_run, &r->seeds));
    return background_start(&r->controller.thread, "self-repair", controller_run, &r->controller);
}

void repair_stop(struct repair *r)
{
    if (r == NULL)
        return;
    background_request_stop(&r->controller.thread);
    background_stop(&r->seeds.thread);
    background_stop(&r->controller.thread);
}

void repair_free(struct repair *r)
{
    if (r == NULL)
        return;
    task_fini(&r->seeds);
    task_fini(&r->controller);
    free(r);
}

struct readiness {
    unsigned copies;
    const char *why_not;
};

static void read_readiness(void *context, struct cluster *core)
{
    struct readiness *r = context;

    r->why_not = outlook_why_not_ready(core, r->copies);
}

const char *repair_why_not_ready(struct node *n)
{
    const struct config *c = node_config(n);
    struct readiness r = {.copies = (unsigned)config_int(c, "cluster-repair-copies")};

    if ((!config_bool(c, "cluster-seeds") && !config_bool(c, "cluster-repair")) || node_health_is_stalled(n))
        return NULL;
    if (node_cluster(n) == NULL || !cluster_service_started(node_cluster(n)))
        return "loading";
    cluster_service_read(node_cluster(n), read_readiness, &r);
    return r.why_not;
}
