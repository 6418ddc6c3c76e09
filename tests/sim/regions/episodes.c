/*
 * episodes.c - see episodes.h. Every episode begins in a settled state.
 */
#include "episodes.h"

#include <stdio.h>

#include "../sync/admin.h"
#include "../sync/scene.h"
#include "cluster/identity/identity_state.h"
#include "cluster/model/node.h"
#include "conditions.h"
#include "standby_clones.h"

enum {
    EPISODES = 3,
    SWITCHOVER_MS = 2000,
    PROMOTION_MS = 5000,
    SETTLE_MS = 60000,
    QUIET_MS = 3000,     /* longer than any message is delayed */
    MIGRATION_MS = 6000, /* after which a replica has moved to a master that has none */
    PROMOTION_TRIES = 4,
    EPOCH_LEAP = 1000,
};

static msec_t some_seconds(struct scene *scene)
{
    return 500 + (msec_t)scene_below(scene, 6000);
}

/* Each of the kinds with a chance of two in three. */
static unsigned some_of(struct scene *scene, unsigned kinds)
{
    for (unsigned kind = 1; kind <= kinds; kind *= 2)
        if (scene_one_in(scene, 3))
            kinds &= ~kind;
    return kinds;
}

/* Some seconds with some of the `optional` kinds of turmoil, and all of the `certain` ones. */
static void disturb(struct scene *scene, unsigned optional, unsigned certain)
{
    const msec_t duration_ms = some_seconds(scene);

    turmoil_run(scene, some_of(scene, optional) | certain, duration_ms);
}

static void note_longest(long long *longest, msec_t duration_ms)
{
    *longest = duration_ms > *longest ? duration_ms : *longest;
}

static void repair_all(struct scene *scene)
{
    scene->regions.turmoil.lost = 0;
    scene->regions.turmoil.is_severed = false;
    turmoil_end(scene);
}

/* A promotion during slot moves can split a shard. The operator must then add a machine, which the simulator does not have. */
static bool has_too_few_standby_nodes(struct scene *scene)
{
    const struct generation *newest = scene->regions.audit.newest;
    unsigned masters = 0;

    for (const struct server *s = scene->servers; s < scene->servers + scene->layout.nodes; s++)
        masters += server_is_up(s) && server_core(s)->generation == newest->number && node_is_voter(server_core(s)->myself);
    return masters > regions_size(scene, 1 - newest->region);
}

/* The promotion may be committed only during the wait. */
static const char *settled_as_far_as_possible(struct scene *scene, msec_t since)
{
    return has_too_few_standby_nodes(scene) ? conditions_active_settled(scene, since) : conditions_settled(scene, since);
}

static void settle(struct scene *scene, const char *after)
{
    repair_all(scene);
    conditions_await(scene, after, SETTLE_MS, settled_as_far_as_possible);
    scene->regions.audit.has_lost_disk = false;
}

/* Whether one active master has no replica in its region, and another has one to spare. */
static bool may_migrate_replica(struct scene *scene)
{
    bool has_orphan = false, has_spare = false;

    for (const struct server *s = scene->servers; s < scene->servers + scene->layout.nodes; s++) {
        unsigned replicas = 0;

        if (!server_is_up(s) || !node_is_voter(server_core(s)->myself))
            continue;
        for (unsigned i = 0; i < scene->layout.nodes; i++)
            replicas += scene->servers[i].p.master == (int)s->index && regions_of(scene, i) == regions_of(scene, s->index);
        has_orphan |= replicas == 0;
        has_spare |= replicas > 1;
    }
    return has_orphan && has_spare;
}

/* For episodes that tolerate no disturbance: delayed messages, elections and replica migrations of the previous one are over. */
static void rest(struct scene *scene)
{
    history_run_for(scene, may_migrate_replica(scene) ? MIGRATION_MS : QUIET_MS);
    settle(scene, "a rest");
}

/* The time since the slot that has waited longest acknowledged a write, in any generation. */
static msec_t write_gap(const struct scene *scene)
{
    const struct generation *g = scene->regions.audit.newest;
    long long longest = 0;

    for (unsigned i = 0; i < scene->cargo.count; i++)
        note_longest(&longest, world_now(scene->world) - (g->served[i] == 0 && g->parent != NULL ? g->parent : g)->served[i]);
    return longest;
}

/* ---- The setup ---- */

/* The first copy of each shard finds its master by itself. The operator places the others, and may leave a spare. */
static void add_standby(struct scene *scene)
{
    const struct layout *l = &scene->layout;
    char ip[CLUSTER_IP_SIZE], words[2 * CLUSTER_IP_SIZE];
    unsigned port, placed = 0;

    world_address(0, ip, &port);
    snprintf(words, sizeof words, "%s %u", ip, port);
    for (unsigned i = l->masters * scene->regions.copies; i < l->nodes; i++)
        admin_command(scene, i, CLUSTER_CMD_MEET, words);
    conditions_await(scene, "CLUSTER MEET", SETTLE_MS, conditions_acquainted);
    settle(scene, "the standby has joined");
    for (unsigned i = scene->regions.first_far; i < l->nodes && regions_size(scene, 1) >= 2 * l->masters && placed < l->masters; i++)
        if (scene->servers[i].p.master == NOBODY)
            admin_command(scene, i, CLUSTER_CMD_REPLICATE, world_node(scene->world, placed++)->id);
}

/* ---- Episodes in which the active region survives ---- */

static void play_outage(struct scene *scene)
{
    struct sync_counts before;

    rest(scene);
    before = scene->counts;
    scene->regions.turmoil.is_severed = scene_one_in(scene, 2);
    turmoil_end(scene);
    for (msec_t left = 2 * scene->node_timeout_ms + some_seconds(scene); left > 0 && !scene->checker.failed; left -= FAULTS_TURN_MS) {
        turmoil_run(scene, TURMOIL_LINK, FAULTS_TURN_MS);
        if (write_gap(scene) > CONDITIONS_GAP_MAX_MS)
            checker_fail(&scene->checker, "a bad link between the regions delays writes");
        for (unsigned i = 0; i < scene->cargo.count; i++)
            if (world_now(scene->world) - scene->regions.audit.read[i] > CONDITIONS_GAP_MAX_MS)
                checker_fail(&scene->checker, "a bad link ends the standby's reads of slot %u", scene->cargo.slots[i].number);
    }
    settle(scene, "an outage of the link");
    if (scene->counts.promotions != before.promotions || scene->counts.terms != before.terms || scene->counts.drops != before.drops)
        checker_fail(&scene->checker, "a bad link between the regions has caused a failover or changed an in-sync set");
    if (scene->counts.copies != before.copies)
        checker_fail(&scene->checker, "the standby has not resumed from the log");
}

static void play_drill(struct scene *scene)
{
    const struct generation *old;
    unsigned coordinator;
    msec_t began;

    rest(scene);
    old = scene->regions.audit.newest;
    regions_command(scene, regions_any_node(scene, 1 - old->region), (struct promotion_event){.op = PROMOTION_PROMOTE});
    conditions_await(scene, "a needless promotion", SETTLE_MS, conditions_idle);
    if (scene->regions.audit.newest != old)
        checker_fail(&scene->checker, "the standby is promoted although the active region is reachable");
    coordinator = regions_any_node(scene, old->region);
    began = world_now(scene->world);
    regions_command(scene, coordinator, (struct promotion_event){.op = PROMOTION_SWITCHOVER});
    while (!scene->checker.failed && (scene->regions.audit.newest == old || conditions_serving(scene, began) != NULL)) {
        const struct promotion_status status = promotion_status(server_core(&scene->servers[coordinator]));

        if (scene->regions.audit.newest == old && !promotion_phase_is_running(status.phase))
            checker_fail(&scene->checker, "a switchover without faults fails: %s", status.error);
        if (write_gap(scene) > SWITCHOVER_MS)
            checker_fail(&scene->checker, "a switchover without faults pauses writes for more than %d ms", SWITCHOVER_MS);
        note_longest(&scene->counts.switchover_ms, write_gap(scene));
        history_run_for(scene, SERVER_TURN_MS);
    }
}

static void block_streams(struct scene *scene)
{
    const msec_t until = world_now(scene->world) + 2 * some_seconds(scene);

    for (unsigned to = 0; to < scene->layout.nodes; to++)
        for (unsigned from = 0; from < scene->layout.nodes; from++)
            if (regions_of(scene, to) != regions_of(scene, from))
                scene->wire.channels[to][from].blocked_until = until;
}

/* The link, or only the replication over it, fails during a switchover. Unless that is committed, the active region goes on by itself. */
static void play_broken_switchover(struct scene *scene)
{
    const struct generation *old = scene->regions.audit.newest;

    regions_command(scene, regions_any_node(scene, old->region), (struct promotion_event){.op = PROMOTION_SWITCHOVER});
    history_run_for(scene, (msec_t)scene_below(scene, 300));
    if (scene_one_in(scene, 2))
        block_streams(scene);
    else
        world_network(scene->world)->wide.is_cut = true;
    conditions_await(scene, "the link failed in a switchover", SETTLE_MS, conditions_idle);
    if (scene->regions.audit.newest == old)
        conditions_await(scene, "a failed switchover", SWITCHOVER_MS, conditions_serving);
}

/* The coordinator dies while the others yield, so nobody knows the outcome. One command must end that state. */
static void play_lost_coordinator(struct scene *scene)
{
    const struct server *s;
    unsigned other;

    rest(scene);
    s = &scene->servers[regions_any_node(scene, regions_active(scene))];
    regions_command(scene, s->index, (struct promotion_event){.op = PROMOTION_SWITCHOVER});
    while (!scene->checker.failed && promotion_phase_is_running(promotion_status(server_core(s)).phase) && !server_core(s)->yielded)
        history_run_for(scene, SERVER_TURN_MS);
    if (!server_core(s)->yielded) /* it has committed within one turn */
        return;
    turmoil_lose(scene, s->index);
    history_run_for(scene, some_seconds(scene));
    do
        other = (unsigned)scene_below(scene, scene->layout.nodes);
    while (other == s->index);
    if (scene_one_in(scene, 2))
        world_restart(scene->world, other);
    history_run_for(scene, QUIET_MS + some_seconds(scene));
    if (regions_of(scene, other) == regions_active(scene)) {
        regions_command(scene, other, (struct promotion_event){.op = PROMOTION_ABORT, .force = true});
    } else {
        scene->regions.audit.newest->has_switched_over = true;
        regions_command(scene, other, (struct promotion_event){.op = PROMOTION_PROMOTE});
    }
    conditions_await(scene, "the operator has decided a switchover", PROMOTION_MS, conditions_decided);
    history_run_for(scene, some_seconds(scene));
}

static void play_faults(struct scene *scene)
{
    const msec_t duration_ms = 2 * some_seconds(scene);

    turmoil_run(scene, some_of(scene, TURMOIL_LOCAL | TURMOIL_LINK | TURMOIL_COPIES) | TURMOIL_MOVES, duration_ms);
}

static void play_commands(struct scene *scene)
{
    for (unsigned i = 0; i < 3; i++) {
        const msec_t duration_ms = some_seconds(scene);

        turmoil_run(scene, (unsigned)scene_below(scene, TURMOIL_COMMANDS) | TURMOIL_COMMANDS, duration_ms);
    }
}

/* ---- Disasters ---- */

static void strike(struct scene *scene, unsigned region)
{
    scene->regions.turmoil.is_severed = world_network(scene->world)->wide.is_cut = true;
    if (scene_one_in(scene, 2))
        return;
    for (unsigned i = 0; i < scene->layout.nodes; i++)
        if (regions_of(scene, i) == region)
            turmoil_lose(scene, i);
}

/* Some nodes of the standby region are down when it is needed. */
static void lose_others(struct scene *scene, unsigned survivor)
{
    for (unsigned i = 0; i < scene->layout.nodes; i++)
        if (regions_of(scene, i) == regions_of(scene, survivor) && i != survivor && scene_one_in(scene, 3))
            turmoil_lose(scene, i);
}

/* Whether the nodes of the region that are up hold every slot. */
static bool has_all_slots(const struct scene *scene, unsigned region)
{
    uint8_t all[SLOT_BYTES] = {0}, held[SLOT_BYTES];

    for (const struct server *s = scene->servers; s < scene->servers + scene->layout.nodes; s++)
        if (regions_of(scene, s->index) == region && server_is_up(s) &&
            holdings_slots(&standby_mark_at(scene, &s->log, s->log.size)->holdings, held) > 0)
            slot_mask_add(all, held);
    return slot_mask_count(all) == SLOTS;
}

static bool had_all_slots(const struct scene *scene)
{
    for (unsigned i = 0; i < scene->cargo.count; i++)
        if (scene->regions.audit.newest->held[i].generation == 0)
            return false;
    return true;
}

/* A fault has cut a starting node off from its own address, so it cannot rule out that it has moved. The operator can. */
static bool is_refused_as_clone(const struct cluster *core)
{
    const char *error = promotion_status(core).error;

    return error != NULL && strstr(error, "may be clones of the standby") != NULL;
}

/* Returns false if the standby refuses, which it may only if it lacks a slot. */
static bool promote(struct scene *scene, unsigned coordinator, bool has_losses)
{
    const struct cluster *core = server_core(&scene->servers[coordinator]);

    for (unsigned i = 0; i < PROMOTION_TRIES && node_is_standby(core->myself); i++) {
        const bool force = (has_losses && i > 0) || (i == PROMOTION_TRIES - 1 && is_refused_as_clone(core));

        history_run_for(scene, i > 0 ? scene->node_timeout_ms : 0);
        regions_command(scene, coordinator, (struct promotion_event){.op = PROMOTION_PROMOTE, .force = force});
        conditions_await(scene, "PROMOTE", SETTLE_MS, conditions_idle);
    }
    if (node_is_standby(core->myself) && (has_all_slots(scene, regions_of(scene, coordinator)) || (!has_losses && had_all_slots(scene))))
        checker_fail(&scene->checker, "the promotion fails: %s", promotion_status(core).error);
    return !node_is_standby(core->myself);
}

static void time_promotion(struct scene *scene, msec_t began)
{
    conditions_await(scene, "a promotion without faults", began + PROMOTION_MS - world_now(scene->world), conditions_serving);
    note_longest(&scene->counts.promotion_ms, world_now(scene->world) - began);
}

/* The promoted region replaces a dead master by itself, if that has a replica there. */
static void lose_new_master(struct scene *scene)
{
    const struct server *master;

    conditions_await(scene, "the promotion", SETTLE_MS, conditions_active_settled);
    history_run_for(scene, QUIET_MS);
    master = conditions_owner(scene, scene->cargo.slots[scene_below(scene, scene->cargo.count)].number);
    if (!scene->grouping.on && scene->layout.masters < 3) /* the others are no majority */
        return;
    if (master == NULL || server_core(master)->myself->replica_count < scene->min_copies)
        return;
    if (conditions_active_settled(scene, 0) != NULL) /* a replica may just have migrated here, and cannot be elected yet */
        return;
    turmoil_lose(scene, master->index);
    conditions_await(scene, "the death of a promoted master", 4 * scene->node_timeout_ms + QUIET_MS, conditions_serving);
}

/* As if the old region had gone through many failovers of its own. */
static void raise_old_epochs(struct scene *scene)
{
    for (struct server *s = scene->servers; s < scene->servers + scene->layout.nodes; s++) {
        if (regions_of(scene, s->index) == regions_active(scene) || !server_is_up(s))
            continue;
        server_core(s)->current_epoch += EPOCH_LEAP;
        admin_command(scene, s->index, CLUSTER_CMD_BUMPEPOCH, "");
    }
}

/* As if both regions had been upgraded from a version without a cluster identity while they were apart. */
static void redraw_old_identity(struct scene *scene)
{
    const uint64_t generation = scene->regions.audit.newest->number;

    for (struct server *s = scene->servers; s < scene->servers + scene->layout.nodes && !scene->grouping.on; s++)
        if (regions_of(scene, s->index) != regions_active(scene) && server_is_up(s) && server_core(s)->generation < generation)
            server_core(s)->identity->cluster = generation;
}

static void bring_back(struct scene *scene)
{
    scene->regions.turmoil.lost = 0;
    turmoil_end(scene);
    if (scene_one_in(scene, 2)) {
        disturb(scene, TURMOIL_LOCAL | TURMOIL_MOVES, 0);
        turmoil_end(scene);
    }
    raise_old_epochs(scene);
    redraw_old_identity(scene);
    scene->regions.turmoil.is_severed = false;
    turmoil_end(scene);
    conditions_await(scene, "the regions have met", 2 * scene->node_timeout_ms + QUIET_MS, conditions_adopted);
}

/* Returns whether the standby has been promoted. */
static bool survive_disaster(struct scene *scene, msec_t lead_ms)
{
    const unsigned kinds = some_of(scene, TURMOIL_LOCAL | TURMOIL_LINK | TURMOIL_COPIES) | TURMOIL_MOVES;
    const bool is_interrupted = scene_one_in(scene, 2), has_losses = scene_one_in(scene, 3);
    unsigned coordinator;
    msec_t began;

    turmoil_run(scene, kinds, lead_ms);
    coordinator = regions_any_node(scene, 1 - regions_active(scene));
    strike(scene, regions_active(scene));
    if (is_interrupted)
        disturb(scene, TURMOIL_LOCAL, TURMOIL_COMMANDS);
    if (has_losses)
        lose_others(scene, coordinator);
    turmoil_end(scene);
    began = world_now(scene->world);
    if (!promote(scene, coordinator, has_losses))
        return false;
    if (!is_interrupted && !has_losses && (kinds & TURMOIL_LOCAL) == 0)
        time_promotion(scene, began);
    else if (has_losses && (is_interrupted || scene->min_copies > 1)) /* the new generation may need a node that is down */
        history_run_for(scene, some_seconds(scene));
    else
        conditions_await(scene, "the promotion", SETTLE_MS, conditions_serving);
    if (!has_losses && scene_one_in(scene, 2))
        lose_new_master(scene);
    bring_back(scene);
    return true;
}

/* Sometimes the new region is lost too, while the old one is still rewinding. */
static void play_disaster(struct scene *scene)
{
    if (survive_disaster(scene, some_seconds(scene)) && scene_one_in(scene, 3))
        survive_disaster(scene, some_seconds(scene) / 4);
}

/* ---- A promotion that is abandoned ---- */

static void remove_region_at(struct scene *scene, unsigned node)
{
    unsigned list = 0;

    for (unsigned i = 0; i < scene->layout.nodes; i++) {
        if (regions_of(scene, i) == regions_of(scene, node))
            list |= 1U << i;
        else
            admin_command(scene, node, CLUSTER_CMD_FORGET, world_node(scene->world, i)->id);
    }
    if (!scene->grouping.on)
        return;
    scene->grouping.wanted = list;
    grouping_give_list(scene, node);
}

/* The node has missed the removal, and reaches only the removed region for longer than it waits for its own. */
static void return_alone(struct scene *scene, unsigned stray, const struct generation *production)
{
    enum { ALONE_MS = 15000, LOOK_MS = 100 };

    for (unsigned i = 0; i < scene->layout.nodes; i++)
        if (regions_of(scene, i) == production->region && i != stray)
            turmoil_lose(scene, i);
    scene->regions.turmoil.lost &= ~(1U << stray);
    scene->regions.turmoil.is_severed = false;
    turmoil_end(scene);
    for (msec_t passed = 0; passed < ALONE_MS && !scene->checker.failed; passed += LOOK_MS) {
        if (passed == ALONE_MS - 2000 && scene_one_in(scene, 2))
            world_restart(scene->world, stray);
        history_run_for(scene, LOOK_MS);
        if (server_is_up(&scene->servers[stray]) && scene->regions.audit.saved[stray] != production &&
            server_core(&scene->servers[stray])->ok)
            checker_fail(&scene->checker, "node %u leads clients to a region that was removed", stray);
    }
}

/*
 * The standby is cut off, promoted for a test and removed, while one node of production may be down. Then the link returns. This ends the
 * history, because there is no standby afterwards.
 */
static void play_abandoned_promotion(struct scene *scene)
{
    struct generation *production;
    unsigned absent;
    bool strays;

    rest(scene);
    production = scene->regions.audit.newest;
    absent = regions_any_node(scene, production->region);
    scene->regions.turmoil.is_severed = true;
    turmoil_end(scene);
    if (!promote(scene, regions_any_node(scene, 1 - production->region), false))
        return;
    conditions_await(scene, "a promotion for a test", SETTLE_MS, conditions_serving);
    scene->regions.audit.newest = production;
    scene->regions.audit.has_lost_disk = true; /* production has no standby copies any more */
    if (regions_size(scene, production->region) > 1 && scene_one_in(scene, 2))
        turmoil_lose(scene, absent);
    for (unsigned i = 0; i < scene->layout.nodes; i++)
        if (regions_of(scene, i) == production->region && server_is_up(&scene->servers[i]))
            remove_region_at(scene, i);
    history_run_for(scene, QUIET_MS);
    for (unsigned i = 0; i < scene->layout.nodes; i++)
        if (server_is_up(&scene->servers[i]) && scene_one_in(scene, 2))
            world_restart(scene->world, i);
    strays = (scene->regions.turmoil.lost >> absent & 1) != 0 && scene_one_in(scene, 2);
    if (strays)
        return_alone(scene, absent, production);
    repair_all(scene);
    history_run_for(scene, 2 * scene->node_timeout_ms + QUIET_MS);
    for (unsigned i = 0; i < scene->layout.nodes; i++)
        if (regions_of(scene, i) == production->region && scene->regions.audit.saved[i] != production &&
            !(strays && i == absent && !server_core(&scene->servers[i])->ok))
            checker_fail(&scene->checker, "a region that was removed has demoted node %u", i);
    if (scene->regions.audit.saved[absent] == production) /* otherwise a shard may lack its master until an operator has replaced it */
        conditions_await(scene, "a removed region has returned", SETTLE_MS, conditions_serving);
}

/* The spare machines are in region 1. Sometimes that has been active in between. This ends the history. */
static void play_cloned_standby(struct scene *scene)
{
    for (unsigned drills = scene_one_in(scene, 3) ? 2 : 0; drills > 0 && !scene->checker.failed; drills--) {
        play_drill(scene);
        settle(scene, "a drill");
    }
    rest(scene);
    if (!scene->checker.failed)
        standby_clones_play(scene);
}

void episodes_play(struct scene *scene)
{
    static const struct episode {
        const char *name;
        void (*play)(struct scene *scene);
    } episodes[] = {
        {"an outage", play_outage},
        {"a drill", play_drill},
        {"a broken switchover", play_broken_switchover},
        {"a lost coordinator", play_lost_coordinator},
        {"random faults", play_faults},
        {"random commands", play_commands},
        {"random commands", play_commands},
        {"a disaster", play_disaster},
        {"a disaster", play_disaster},
        {"a disaster", play_disaster},
    };

    for (unsigned spare = scene->layout.nodes; spare < world_node_count(scene->world); spare++)
        world_lose(scene->world, spare, WORLD_POWERLESS);
    turmoil_end(scene);
    if (!scene->grouping.on)
        add_standby(scene);
    settle(scene, "the setup");
    for (unsigned i = 0; i < scene->layout.nodes; i++)
        scene_log(scene, i, "is %.8s in region %u", world_node(scene->world, i)->id, regions_of(scene, i));
    if (scene->regions.has_clones) {
        play_cloned_standby(scene);
        return;
    }
    for (unsigned i = 0; i < EPISODES && !scene->checker.failed; i++) {
        const struct episode *episode = &episodes[scene_below(scene, sizeof episodes / sizeof *episodes)];

        scene_log(scene, 0, "the next episode is %s", episode->name);
        episode->play(scene);
        settle(scene, episode->name);
        if (has_too_few_standby_nodes(scene))
            return;
    }
    if (!scene->checker.failed && scene_one_in(scene, 2))
        play_abandoned_promotion(scene);
}
