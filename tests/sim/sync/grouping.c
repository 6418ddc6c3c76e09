/*
 * grouping.c - see grouping.h.
 */
#include "grouping.h"

#include "cluster/group/group.h"
#include "cluster/sync/quorum.h"
#include "scene.h"

#include <stdio.h>

enum { SPARES_MAX = 2, CONVERTED_WRITES = 5 };

static unsigned size_of(unsigned list)
{
    return (unsigned)__builtin_popcount(list);
}

static bool has(unsigned list, unsigned node)
{
    return (list >> node & 1) != 0;
}

static bool is_valid(const struct scene *scene, unsigned list)
{
    return size_of(list) >= GROUP_NODES_MIN && size_of(list) <= GROUP_NODES_MAX &&
           size_of(list & ~scene->grouping.witnesses) >= GROUP_DATA_NODES_MIN;
}

/* ---- Drawing ---- */

void grouping_draw(struct scene *scene, bool plain)
{
    static const unsigned sizes[] = {3, 3, 3, 3, 3, 3, 4, 5, 5, 7};
    struct grouping *g = &scene->grouping;
    unsigned size = sizes[scene_below(scene, sizeof sizes / sizeof *sizes)];

    g->on = true;
    g->converted = NOBODY;
    g->change_one_in = plain || scene_one_in(scene, 2) ? 0 : 1 + (unsigned)scene_below(scene, 6);
    g->hasty = g->change_one_in != 0 && scene_one_in(scene, 3);
    scene->layout.nodes = size + (g->change_one_in != 0 ? 1 + (unsigned)scene_below(scene, SPARES_MAX) : 0);
    scene->layout.masters = scene->layout.owners = 1;
    scene->oracle.may_turn_off = false;
    g->wanted = (1u << size) - 1;
    do
        g->witnesses = plain || scene_one_in(scene, 2) ? 0 : (unsigned)scene_below(scene, 1u << scene->layout.nodes);
    while (!is_valid(scene, g->wanted));
    for (unsigned i = 0; i < scene->layout.nodes; i++)
        g->lists[i] = g->wanted;
}

void grouping_draw_data(struct scene *scene)
{
    struct grouping *g = &scene->grouping;
    unsigned node = (unsigned)scene_below(scene, size_of(g->wanted));
    struct server *s = &scene->servers[node];

    for (unsigned i = 0; i < scene->layout.nodes; i++)
        scene->servers[i].no_failover = false;
    g->converted = scene_one_in(scene, 3) && !has(g->witnesses, node) ? (int)node : NOBODY;
    if (g->converted == NOBODY)
        return;
    s->history = ++scene->histories;
    while (s->log.size < CONVERTED_WRITES)
        journal_append(&s->log, (struct journal_write){++scene->writes, s->history});
    s->log.synced = s->log.size;
}

static struct group_config config_of(const struct scene *scene, unsigned node)
{
    struct group_config config = {.name = "simulated", .bootstrap = true};
    unsigned port;

    for (unsigned i = 0; i < scene->layout.nodes; i++) {
        if (!has(scene->grouping.lists[node], i))
            continue;
        world_address(i, config.nodes[config.node_count].host, &port);
        config.nodes[config.node_count].port = (uint16_t)port;
        if (scene->regions.on)
            snprintf(config.nodes[config.node_count].region, sizeof config.nodes->region, "%s", regions_name_of(scene, i));
        config.nodes[config.node_count++].witness = has(scene->grouping.witnesses, i);
    }
    return config;
}

void grouping_configure(const struct server *s, struct cluster_options *options)
{
    options->config.group = config_of(s->scene, s->index);
    options->config.announce_ip[0] = '\0';
    options->config.sync_replication = true;
    options->has_data = s->log.size > 0;
    options->group_bugs = s->scene->plant.group_bugs;
}

/* ---- Safety ---- */

void grouping_on_record(struct scene *scene, unsigned node, const struct sync_record *record)
{
    struct oracle_shard *o = &scene->oracle.shards[0];

    for (unsigned i = 0; i < scene->ledger.distinct_count; i++)
        if (!sync_record_same_set(record, scene->ledger.distinct[i]))
            checker_fail(&scene->checker, "node %u is in a second group", node);
    if (o->guaranteed || scene->grouping.converted == NOBODY)
        return;
    o->guaranteed = true;
    o->version = (struct version){.origin = record->origin};
    journal_extend(&o->shown, &scene->servers[scene->grouping.converted].log, CONVERTED_WRITES);
}

static unsigned joined_nodes(const struct scene *scene)
{
    unsigned joined = 0;

    for (unsigned i = 0; i < scene->layout.nodes; i++)
        joined |= (unsigned)(scene->ledger.nodes[i].count > 0) << i;
    return joined;
}

bool grouping_may_lose(const struct scene *scene, unsigned node, enum loss loss)
{
    unsigned left = joined_nodes(scene) & ~(1u << node);

    if (!scene->oracle.shards[0].guaranteed)
        return (int)node != scene->grouping.converted;
    for (unsigned i = 0; i < scene->layout.nodes && loss == LOSS_OF_FOLDER; i++)
        if ((scene->grouping.lists[i] & left) == 0 || (scene->grouping.wanted & left) == 0)
            return false;
    return true;
}

/* ---- The operator ---- */

void grouping_fail_over(struct scene *scene, unsigned node)
{
    int master = scene->servers[node].p.master != NOBODY ? scene->servers[node].p.master : (int)node;
    struct group_failover command = {.abort = scene_one_in(scene, 5)};
    char host[CLUSTER_IP_SIZE];
    struct world_reply reply;
    unsigned port;

    if (!world_is_running(scene->world, (unsigned)master))
        return;
    world_address(node, host, &port);
    command.host = master != (int)node ? host : NULL;
    command.port = (uint16_t)port;
    command.timeout_ms = scene_one_in(scene, 3) ? (msec_t)scene_below(scene, 300) : 0;
    reply = world_ask(scene->world, (unsigned)master, &(struct cluster_event){.type = CLUSTER_EVENT_GROUP_FAILOVER, .failover = &command});
    scene_log(scene, (unsigned)master, "FAILOVER%s: %s", command.abort ? " ABORT" : "", reply.ok ? "OK" : reply.text);
}

void grouping_give_list(struct scene *scene, unsigned node)
{
    struct server *s = &scene->servers[node];
    struct cluster_config config = s->p.config;

    if (scene->grouping.lists[node] == scene->grouping.wanted)
        return;
    scene_log(scene, node, "gets the list %#x", scene->grouping.wanted);
    scene->grouping.lists[node] = scene->grouping.wanted;
    if (!server_is_up(s))
        return;
    config.group = config_of(scene, node);
    config.group.live_sets = 1;
    s->p.config.group = config.group;
    if (world_is_running(scene->world, node))
        world_event(scene->world, node, &(struct cluster_event){.type = CLUSTER_EVENT_CONFIG, .config = &config});
    else
        world_restart(scene->world, node);
}

static void change_list(struct scene *scene)
{
    struct grouping *g = &scene->grouping;
    unsigned added = (unsigned)scene_below(scene, scene->layout.nodes), removed = (unsigned)scene_below(scene, scene->layout.nodes);
    unsigned list = (g->wanted & ~(1u << removed)) | 1u << added;

    if (is_valid(scene, list) && (list & joined_nodes(scene)) != 0)
        g->wanted = list;
}

void grouping_turn(struct scene *scene)
{
    struct grouping *g = &scene->grouping;
    bool agree = true;

    if (!scene->faults.active || g->change_one_in == 0 || !scene->oracle.shards[0].guaranteed)
        return;
    for (unsigned i = 0; i < scene->layout.nodes; i++)
        agree &= g->lists[i] == g->wanted;
    if ((agree || g->hasty) && scene_one_in(scene, g->change_one_in))
        change_list(scene);
    for (unsigned i = 0; i < scene->layout.nodes; i++)
        if (scene_one_in(scene, 2))
            grouping_give_list(scene, i);
}

void grouping_unify_lists(struct scene *scene)
{
    for (unsigned i = 0; i < scene->layout.nodes; i++)
        grouping_give_list(scene, i);
}

static const struct sync_record *newest_record(const struct scene *scene)
{
    const struct sync_record *newest = NULL;

    for (unsigned i = 0; i < scene->ledger.distinct_count; i++)
        if (newest == NULL || sync_record_compare(scene->ledger.distinct[i], newest) > 0)
            newest = scene->ledger.distinct[i];
    return newest;
}

bool grouping_depends_on(const struct scene *scene, unsigned node)
{
    const struct sync_record *record = newest_record(scene);
    unsigned members = 0;

    for (unsigned i = 0; i < scene->layout.nodes && record != NULL; i++)
        members |= (unsigned)sync_record_has(record, &scene->servers[i].self) << i;
    return members == 1u << node;
}

bool grouping_rescue(struct scene *scene)
{
    const struct sync_record *record = newest_record(scene);
    const struct server *member = NULL;

    if (record == NULL)
        return true;
    for (unsigned i = 0; i < record->member_count && member == NULL; i++)
        member = ledger_holder(scene, &record->members[i]);
    if (member != NULL && !ledger_could_win(scene, record)) {
        scene_log(scene, member->index, "SYNCSET RESET");
        if (!server_ask(&scene->servers[member->index], (struct sync_event){.type = SYNC_EVENT_RESET}))
            checker_fail(&scene->checker, "node %u is a member, but refuses SYNCSET RESET", member->index);
    }
    return member != NULL;
}

/* ---- Liveness ---- */

static const char *complaint(unsigned node, const char *what)
{
    static char text[GROUP_TEXT_SIZE + 32];

    snprintf(text, sizeof text, "node %u: %s", node, what);
    return text;
}

const char *grouping_serves(const struct scene *scene, msec_t since)
{
    const struct sync_record *record = newest_record(scene);
    int master = record != NULL ? scene_node_named(scene, record->members[0].node) : NOBODY;
    unsigned witnesses = 0;

    if (master == NOBODY || !scene->servers[master].p.view.leading)
        return "the group has no master";
    if (scene->oracle.shards[0].served <= since && scene->min_copies == 1) /* the second copy may be waiting for its list */
        return "the group acknowledges no write";
    for (unsigned i = 0; i < scene->layout.nodes; i++)
        witnesses |= (unsigned)sync_record_has_witness(record, world_node(scene->world, i)->id) << i;
    witnesses &= scene->grouping.lists[master] & joined_nodes(scene);
    for (unsigned i = 0; i < scene->layout.nodes; i++) {
        const struct cluster *core = world_node(scene->world, i)->core;

        for (unsigned k = 0; k < scene->layout.nodes; k++)
            if (has(witnesses, i) && has(witnesses, k) && !quorum_is_up(core, node_find(core, world_node(scene->world, k)->id)))
                return complaint(i, "it does not reach a witness");
    }
    return NULL;
}

const char *grouping_is_complete(const struct scene *scene, msec_t since)
{
    const struct grouping *g = &scene->grouping;

    for (unsigned i = 0; i < scene->layout.nodes; i++) {
        const struct cluster *core = world_node(scene->world, i)->core;
        const struct sync_view *view = &scene->servers[i].p.view;
        struct group_report report;

        if (!has(g->wanted, i))
            continue;
        group_report(core, &report);
        if (report.waiting_for[0] != '\0')
            return complaint(i, report.waiting_for);
        if (view->record.witness_count != size_of(g->wanted) || view->record.member_count != size_of(g->wanted & ~g->witnesses) ||
            !sync_record_has_witness(&view->record, view->self.node) || view->member == has(g->witnesses, i))
            return complaint(i, "its record does not match the list");
        if (core->node_count != size_of(g->wanted) || report.node_count != size_of(g->wanted))
            return complaint(i, "it has not forgotten a former node");
        if (has(g->witnesses, i) && scene->servers[i].log.size > 0)
            return complaint(i, "it is a witness, but has data");
    }
    return scene->oracle.shards[0].served <= since ? "the group acknowledges no write" : NULL;
}
