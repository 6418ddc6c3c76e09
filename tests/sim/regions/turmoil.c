/*
 * turmoil.c - see turmoil.h.
 */
#include "turmoil.h"

#include <limits.h>

#include "../sync/admin.h"
#include "../sync/scene.h"

enum { SLOW_MAX_MS = 2000, LAG_MAX_MS = 5000, DOWN_MAX_MS = 4000, STRIKE_ONE_IN = 8 };

static unsigned any_standby(struct scene *scene)
{
    return regions_any_node(scene, 1 - regions_active(scene));
}

/* ---- The link ---- */

static void set_link(struct scene *scene, bool is_cut, msec_t jitter_ms)
{
    is_cut |= scene->regions.turmoil.is_severed;
    world_network(scene->world)->wide = (struct wide_link){scene->regions.first_far, REGIONS_DELAY_MS, jitter_ms, is_cut};
    scene_log(scene, 0, "the link between the regions is %s", is_cut ? "cut" : jitter_ms > REGIONS_JITTER_MS ? "slow" : "fine");
}

static void cut_link(struct scene *scene)
{
    set_link(scene, true, REGIONS_JITTER_MS);
}

static void slow_link(struct scene *scene)
{
    set_link(scene, false, (msec_t)scene_below(scene, SLOW_MAX_MS));
}

static void repair_link(struct scene *scene)
{
    set_link(scene, false, REGIONS_JITTER_MS);
}

/* All standby copies of one master fall behind. */
static void delay_shard(struct scene *scene)
{
    const int master = scene->servers[any_standby(scene)].p.master;
    const msec_t until = world_now(scene->world) + (msec_t)scene_below(scene, LAG_MAX_MS);

    for (unsigned i = 0; i < scene->layout.nodes && master != NOBODY; i++)
        if (regions_of(scene, i) != regions_of(scene, (unsigned)master))
            scene->wire.channels[i][master].blocked_until = until;
}

/* ---- Copies ---- */

static void trim_logs(struct scene *scene)
{
    for (struct server *s = scene->servers; s < scene->servers + scene->layout.nodes; s++) {
        if (!s->p.standby.status.standby || scene_one_in(scene, 4))
            continue;
        scene_log(scene, s->index, "needs a full sync");
        s->standby.needs_copy = true;
        replica_disconnect(s);
    }
}

static void change_shard(struct scene *scene)
{
    const unsigned node = any_standby(scene);
    const int master = scene->servers[any_standby(scene)].p.master;

    if (master != NOBODY && scene->servers[node].p.standby.status.standby)
        admin_command(scene, node, CLUSTER_CMD_REPLICATE, world_node(scene->world, (unsigned)master)->id);
}

/* A node that has joined a promotion may have the only copy that the new generation knows of. */
static void lose_disk(struct scene *scene)
{
    struct server *s = &scene->servers[any_standby(scene)];

    if (!s->p.standby.status.standby || promotion_is_undecided(server_core(s)))
        return;
    scene_log(scene, s->index, "loses its data");
    scene->regions.audit.has_lost_disk = true;
    world_crash(scene->world, s->index);
    server_lose_data(s, 0);
    standby_wipe(s);
}

/* ---- Commands ---- */

static void promote(struct scene *scene)
{
    regions_command(scene, (unsigned)scene_below(scene, scene->layout.nodes), (struct promotion_event){.op = PROMOTION_PROMOTE});
}

static void switch_over(struct scene *scene)
{
    const msec_t timeout_ms = scene_one_in(scene, 2) ? 0 : (msec_t)scene_below(scene, 600);

    regions_command(scene, (unsigned)scene_below(scene, scene->layout.nodes),
                    (struct promotion_event){.op = PROMOTION_SWITCHOVER, .timeout_ms = timeout_ms});
}

static void abort_attempt(struct scene *scene)
{
    regions_command(scene, (unsigned)scene_below(scene, scene->layout.nodes), (struct promotion_event){.op = PROMOTION_ABORT});
}

/* Attempts are short, so random faults would rarely meet them. These strike when a node has just joined one, or has learnt its outcome. */
static void strike_at_participants(struct scene *scene)
{
    struct turmoil *t = &scene->regions.turmoil;

    for (struct server *s = scene->servers; s < scene->servers + scene->layout.nodes; s++) {
        if (!server_is_up(s) || (s->p.standby.is_frozen || server_core(s)->yielded) == ((t->bound >> s->index & 1) != 0))
            continue;
        t->bound ^= 1U << s->index;
        if (!scene_one_in(scene, STRIKE_ONE_IN))
            continue;
        scene->counts.faults++;
        if (scene_one_in(scene, 3))
            cut_link(scene);
        if (scene_one_in(scene, 2))
            faults_strike_at_change(scene, s->index);
        if (scene_one_in(scene, 2))
            world_crash_for(scene->world, s->index, scene_one_in(scene, 2) ? 1 : (msec_t)scene_below(scene, DOWN_MAX_MS));
    }
}

/* ---- The mix ---- */

static const struct fault {
    void (*strike)(struct scene *scene);
    enum turmoil_kind kind;
    unsigned every_ms; /* on average */
} faults[] = {
    {cut_link, TURMOIL_LINK, 4000},          {slow_link, TURMOIL_LINK, 4000},   {repair_link, TURMOIL_LINK, 1500},
    {delay_shard, TURMOIL_LINK, 3000},       {trim_logs, TURMOIL_COPIES, 3000}, {change_shard, TURMOIL_COPIES, 8000},
    {lose_disk, TURMOIL_COPIES, 20000},      {promote, TURMOIL_COMMANDS, 600},  {switch_over, TURMOIL_COMMANDS, 600},
    {abort_attempt, TURMOIL_COMMANDS, 1000},
};

void turmoil_turn(struct scene *scene)
{
    const unsigned kinds = scene->regions.turmoil.kinds;

    if ((kinds & TURMOIL_COMMANDS) != 0)
        strike_at_participants(scene);
    for (const struct fault *f = faults; f < faults + sizeof faults / sizeof *faults; f++) {
        if ((kinds & f->kind) != 0 && scene_one_in(scene, f->every_ms / SERVER_TURN_MS)) {
            scene->counts.faults++;
            f->strike(scene);
        }
    }
}

static void set_kinds(struct scene *scene, unsigned kinds)
{
    struct turmoil *t = &scene->regions.turmoil;
    const bool is_local = (kinds & TURMOIL_LOCAL) != 0;

    t->kinds = kinds;
    scene->faults.active = (kinds & (TURMOIL_LOCAL | TURMOIL_MOVES | TURMOIL_COMMANDS)) != 0;
    scene->faults.one_in = is_local ? t->local_one_in : UINT_MAX;
    scene->mover.rests = (kinds & TURMOIL_MOVES) == 0;
    world_network(scene->world)->calm = !is_local;
    world_set_crash_rate(scene->world, is_local ? t->crash_rate : 0);
}

void turmoil_run(struct scene *scene, unsigned kinds, msec_t duration_ms)
{
    set_kinds(scene, kinds);
    history_run_for(scene, duration_ms);
    set_kinds(scene, 0);
}

void turmoil_end(struct scene *scene)
{
    set_kinds(scene, 0);
    network_heal(world_network(scene->world));
    repair_link(scene);
    for (unsigned i = 0; i < scene->layout.nodes; i++) {
        scene->servers[i].disk_stalled_until = 0;
        for (unsigned from = 0; from < scene->layout.nodes; from++)
            scene->wire.channels[i][from].blocked_until = 0;
        if (!server_is_up(&scene->servers[i]) && (scene->regions.turmoil.lost >> i & 1) == 0)
            world_restart(scene->world, i);
    }
    for (unsigned i = 0; i < scene->layout.nodes; i++)
        history_run_for(scene, world_node(scene->world, i)->frozen_until - world_now(scene->world));
}

void turmoil_lose(struct scene *scene, unsigned node)
{
    scene->regions.turmoil.lost |= 1U << node;
    if (!server_is_up(&scene->servers[node]))
        world_restart(scene->world, node); /* this cancels the restart that was planned */
    world_lose(scene->world, node, scene_one_in(scene, 2) ? WORLD_KILLED : WORLD_POWERLESS);
}
