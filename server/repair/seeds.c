/*
 * seeds.c - what a node does with the answers of its seeds (docs/internals/self-repair.md).
 *
 * (1) It never assigns slots, and meets only a cluster that has some. So it cannot found a cluster.
 * (2) It sends MEET only while it is empty and alone, and always to the same cluster. So it cannot connect two clusters.
 * (3) A member only learns new addresses of nodes that it knows, and that know it, and none from a clone of its cluster.
 * (4) A node that its cluster has forgotten starts again as a new node, if the guard of CLUSTER RESET finds its data dispensable.
 */
#include "server/repair/seeds.h"

#include "base/alloc.h"
#include "base/clock.h"
#include "base/log.h"
#include "cluster/guard.h"
#include "cluster/region/region.h"
#include "server/cluster/cluster_service.h"
#include "server/migration/move.h"
#include "server/node/node.h"
#include "server/repair/seed_poll.h"

#include <stdio.h>

enum { SEARCH_DELAY_MAX_MS = 2000, MEMBER_DELAY_MAX_MS = 30000, FORGOTTEN_TIMEOUTS = 2, PORT_TEXT_SIZE = 8 };

struct search {
    struct task *task;
    struct seed_poll poll;
    struct node_table met; /* the cluster to which a MEET has gone */
    uint64_t resets;       /* any further one has removed this node on purpose */
    msec_t forgotten_ms;   /* since when a seed has not listed this node; otherwise 0 */
};

/* ---- Under the lock of the cluster service ---- */

static void run_command(const struct search *s, const struct cluster_command *command, struct cluster_reply *reply, struct buf *text)
{
    const struct cluster_event event = {.type = CLUSTER_EVENT_COMMAND, .command = command};

    cluster_service_step(node_cluster(s->task->node), &event, reply, text);
}

/* MEET takes the words of LOCATE without the ID. */
static void contact(const struct search *s, enum cluster_command_type type, const struct seed *seed)
{
    const size_t skip = type == CLUSTER_CMD_MEET;
    char port[PORT_TEXT_SIZE], bus_port[PORT_TEXT_SIZE];
    struct slice words[4] = {slice_str(seed->id), slice_str(seed->address.host)};
    struct cluster_reply reply;
    struct buf text = {0};

    snprintf(port, sizeof port, "%u", seed->address.port);
    snprintf(bus_port, sizeof bus_port, "%u", seed->bus_port);
    words[2] = slice_str(port);
    words[3] = slice_str(bus_port);
    run_command(s, &(struct cluster_command){.type = type, .argc = 4 - skip, .argv = words + skip}, &reply, &text);
    buf_free(&text);
}

static bool share_a_master(const struct node_table *a, const struct node_table *b)
{
    for (size_t i = 0; i < a->count; i++)
        if (a->rows[i].slot_count > 0 && node_table_find(b, a->rows[i].id) != NULL)
            return true;
    return false;
}

static void report_no_cluster(struct search *s)
{
    task_report(s->task, "searching", "No seed has shown this node's cluster yet.%s%s", s->poll.problem[0] != '\0' ? " " : "",
                s->poll.problem);
}

/* A forgotten node takes a while to notice, and joining through it would bring it back. */
static bool is_listed_by_all(const struct seed_poll *p, const struct seed *seed)
{
    for (size_t i = 0; i < p->count; i++)
        if (p->seeds[i].has_joined && node_table_find(&p->seeds[i].members, seed->id) == NULL)
            return false;
    return true;
}

/* Rules 1 and 2. The choice among the seeds varies, in case the bus port of one is unreachable. */
static void join(struct search *s)
{
    const size_t first = (size_t)clock_steady_ms();
    const struct node_table *cluster = s->met.count > 0 ? &s->met : NULL;
    struct seed *chosen = NULL;

    for (size_t i = 0; i < s->poll.count; i++) {
        struct seed *seed = &s->poll.seeds[(first + i) % s->poll.count];

        if (!seed->has_joined)
            continue;
        if (cluster == NULL)
            cluster = &seed->members;
        if (is_listed_by_all(&s->poll, seed))
            chosen = seed;
        if (!share_a_master(&seed->members, cluster)) {
            task_report(s->task, "refused", "The seeds belong to different clusters. Correct cluster-seeds.");
            return;
        }
    }
    if (chosen == NULL) {
        report_no_cluster(s);
        return;
    }
    contact(s, CLUSTER_CMD_MEET, chosen);
    task_report(s->task, "searching", "This node is meeting %s on the bus port %u.", NET_ENDPOINT_TEXT(&chosen->address), chosen->bus_port);
    node_table_fini(&s->met);
    s->met = chosen->members;
    chosen->members = (struct node_table){0};
}

/* The bus does not tell a forgotten node about a pause or its end. */
static bool cluster_repairs(const struct search *s)
{
    for (size_t i = 0; i < s->poll.count; i++)
        if (s->poll.seeds[i].has_joined && !s->poll.seeds[i].repairs)
            return false;
    return config_bool(node_config(s->task->node), "cluster-repair");
}

/* The core accepts only a master of this node's own shard. */
static void yield_to_successor(const struct search *s, const struct node_table *members)
{
    struct cluster_reply reply;
    struct buf text = {0};

    for (size_t i = 0; i < members->count; i++) {
        const struct slice id = slice_str(members->rows[i].id);

        if (members->rows[i].slot_count > 0)
            run_command(s, &(struct cluster_command){.type = CLUSTER_CMD_YIELD, .argc = 1, .argv = &id}, &reply, &text);
    }
    buf_free(&text);
}

/* Rule 4. A new ID keeps what other nodes still remember of the old one from applying to it. */
static void start_again(struct search *s, struct cluster *core, const struct outlook *o, const struct seed *member)
{
    const struct slice hard = SLICE_LITERAL("HARD");
    const struct cluster_command reset = {.type = CLUSTER_CMD_RESET, .argc = 1, .argv = &hard};
    const char *refusal = guard_refusal(core, &(struct guard){.node_id = slice_str(o->id)}, &reset);
    char moving[MOVE_MESSAGE_MAX];
    struct cluster_reply reply;
    struct buf text = {0};

    if (o->is_standby || member->is_standby || !region_generations_match(region_status(core).generation, member->generation)) {
        task_report(s->task, "removed", "The cluster has forgotten this node. Self-repair acts only within the active region.");
        return;
    }
    if (!cluster_repairs(s))
        refusal = "self-repair is off or paused";
    else if (outlook_has_keys(core) && outlook_is_only_replica(core))
        refusal = "its master has no other replica";
    else if (refusal == NULL && moves_refuse(node_moves(s->task->node), &reset, moving))
        refusal = moving;
    if (refusal == NULL) {
        run_command(s, &reset, &reply, &text);
        refusal = reply.type == CLUSTER_REPLY_ERROR ? reply.text : NULL;
    }
    if (refusal != NULL) {
        task_report(s->task, "removed", "The cluster has forgotten this node. It keeps its data, because %s.", refusal);
        yield_to_successor(s, &member->members);
    } else {
        log_event(LOG_WARNING, "seeds_reset former_id=%s: the cluster has forgotten this node, so it joins as a new one", o->id);
        s->resets++;
    }
    buf_free(&text);
}

static bool knows_a_master(const struct cluster *core, const struct node_table *members)
{
    for (size_t i = 0; i < members->count; i++)
        if (members->rows[i].slot_count > 0 && outlook_knows(core, members->rows[i].id))
            return true;
    return false;
}

/* A seed that has the ID of a running member, but neither is nor announces itself at that member's address. */
static const struct seed *find_twin(const struct search *s, const struct cluster *core)
{
    for (const struct seed *seed = s->poll.seeds; seed < s->poll.seeds + s->poll.count; seed++) {
        const struct node_row *itself = node_table_find(&seed->members, seed->id);

        if (seed->has_joined && itself != NULL && outlook_reaches_elsewhere(core, seed->id, seed->address.host, seed->bus_port) &&
            outlook_reaches_elsewhere(core, seed->id, itself->endpoint.host, seed->bus_port))
            return seed;
    }
    return NULL;
}

/* Rule 3. A node that has just joined is not listed everywhere either, so it takes a while to count as forgotten. */
static void rejoin(struct search *s, struct cluster *core, const struct outlook *o)
{
    const msec_t timeout_ms = config_int(node_config(s->task->node), "cluster-node-timeout");
    const struct seed *stranger = NULL, *unaware = NULL, *twin = find_twin(s, core);
    bool is_unlisted;

    if (twin != NULL) {
        s->forgotten_ms = 0;
        task_report(s->task, "refused", "%s has the ID of a node that runs elsewhere, so one of them is a clone. Correct cluster-seeds.",
                    NET_ENDPOINT_TEXT(&twin->address));
        return;
    }
    for (const struct seed *seed = s->poll.seeds; seed < s->poll.seeds + s->poll.count; seed++) {
        if (node_table_find(&seed->members, o->id) != NULL)
            contact(s, CLUSTER_CMD_LOCATE, seed);
        else if (seed->has_joined && knows_a_master(core, &seed->members))
            unaware = seed;
        else if (seed->has_joined)
            stranger = seed;
    }
    is_unlisted = unaware != NULL && !o->has_joined && !o->is_meeting;
    if (!is_unlisted || s->forgotten_ms == 0)
        s->forgotten_ms = is_unlisted ? clock_steady_ms() : 0;
    if (is_unlisted && (clock_steady_ms() - s->forgotten_ms) / FORGOTTEN_TIMEOUTS > timeout_ms)
        start_again(s, core, o, unaware);
    else if (stranger != NULL && (o->knows_slots || o->is_alone))
        task_report(s->task, "refused", "%s belongs to another cluster, and this node is not empty.",
                    NET_ENDPOINT_TEXT(&stranger->address));
    else if (o->has_joined)
        task_report(s->task, "joined", "%s", "");
    else if (s->poll.count > 0)
        task_report(s->task, "searching", "No master has connected to this node's bus port yet.");
    else
        report_no_cluster(s);
}

/* The poll took time, so the decision needs a new outlook. */
static void decide(void *context, struct cluster *core)
{
    struct search *s = context;
    struct outlook o;

    outlook_get(core, &o);
    if (o.resets != s->resets)
        return;
    if (o.is_alone && !o.knows_slots && !outlook_has_keys(core))
        join(s);
    else
        rejoin(s, core, &o);
}

/* ---- The thread ---- */

static void start_over(struct search *s, const struct outlook *o)
{
    seed_poll_fini(&s->poll);
    node_table_fini(&s->met);
    s->resets = o->resets;
    s->forgotten_ms = 0;
    task_hurry(s->task);
}

static void take_turn(struct search *s, const struct outlook *o)
{
    struct task *t = s->task;

    if (atomic_exchange(&t->reconfigured, false) || (o->resets != s->resets && o->knows_slots))
        start_over(s, o);
    if (o->resets != s->resets) {
        task_report(t, "removed", "This node has been reset. It joins again when it restarts, or when cluster-seeds is set.");
    } else if (o->has_joined && !o->misses_node && !o->is_alone) {
        start_over(s, o);
        task_report(t, "joined", "%s", "");
    } else if (task_is_due(t, o)) {
        seed_poll_run(&s->poll, t);
        if (!background_is_stopping(&t->thread) && !atomic_load(&t->reconfigured))
            cluster_service_read(node_cluster(t->node), decide, s);
        task_back_off(t, o->has_joined && o->has_majority ? MEMBER_DELAY_MAX_MS : SEARCH_DELAY_MAX_MS);
    }
}

void seeds_run(void *context)
{
    struct search *s = xcalloc(1, sizeof *s);
    struct outlook o;

    s->task = context;
    while (task_await(s->task, "cluster-seeds", &o))
        take_turn(s, &o);
    seed_poll_fini(&s->poll);
    node_table_fini(&s->met);
    free(s);
}
