/*
 * sickness.c - see sickness.h.
 */
#include "sickness.h"

#include "cluster/failover/failover_state.h"
#include "scene.h"

enum { RUN_MIN_MS = 500 };

static const struct {
    const char *name;
    unsigned stall; /* what the watchdog finds */
    bool refuses_reads, refuses_writes;
} kinds[SICKNESS_KINDS] = {
    [SICKNESS_NONE] = {"no sickness", 0, false, false},
    [SICKNESS_DISK_HUNG] = {"a hung disk", HEALTH_DISK_STALLED, false, true},
    [SICKNESS_LOG_HUNG] = {"a hung log", HEALTH_LOG_STALLED, false, false},
    [SICKNESS_LOG_SLOW] = {"a slow log", HEALTH_LOG_STALLED, false, false},
    [SICKNESS_STORE_HUNG] = {"a hung store", HEALTH_STORE_STALLED, false, false},
    [SICKNESS_WORKERS_HUNG] = {"hung workers", HEALTH_WORKERS_STALLED, true, true},
    [SICKNESS_DISK_FULL] = {"a full disk", 0, false, true},
    [SICKNESS_CRASH_LOOP] = {"a crash loop", 0, false, false},
    [SICKNESS_NO_DIALING] = {"no way to dial the bus", 0, false, false},
    [SICKNESS_PORT_CLOSED] = {"a client port that takes no new connections", 0, false, false},
    [SICKNESS_PORT_CUT] = {"a client port that is cut off", 0, true, true},
    [SICKNESS_BLIND] = {"no way to other client ports", 0, false, false},
};

const char *sickness_name(enum sickness_kind kind)
{
    return kinds[kind].name;
}

void sickness_set(struct server *s, enum sickness_kind kind)
{
    struct scene *scene = s->scene;
    struct sim_node *node = world_node(scene->world, s->index);

    if (kind == s->sickness.kind)
        return;
    scene_log(scene, s->index, "has %s", kinds[kind].name);
    scene->counts.faults += kind != SICKNESS_NONE;
    s->sickness = (struct sickness){.kind = kind, .crash_at = world_now(scene->world)};
    s->sickness.sync_ms = scene->patience_ms * 5 / 4 + (msec_t)scene_below(scene, (uint64_t)scene->patience_ms);
    node->disk_hangs = kind == SICKNESS_DISK_HUNG;
    node->cannot_dial = kind == SICKNESS_NO_DIALING;
    node->port_blocked = kind == SICKNESS_PORT_CLOSED || kind == SICKNESS_PORT_CUT;
    node->reaches_no_port = kind == SICKNESS_BLIND;
}

/* The node is never silent for a node timeout, and never runs long enough to serve. */
static void crash_again(struct server *s)
{
    struct scene *scene = s->scene;
    msec_t now = world_now(scene->world);

    if (s->sickness.crash_at == 0) {
        s->sickness.crash_at = now + RUN_MIN_MS + (msec_t)scene_below(scene, STARTUP_DELAY_MS - RUN_MIN_MS);
    } else if (now >= s->sickness.crash_at) {
        s->sickness.crash_at = 0;
        world_crash_for(scene->world, s->index, 1 + (msec_t)scene_below(scene, (uint64_t)scene->node_timeout_ms / 2));
    }
}

static bool is_cut(const struct server *replica, const struct server *master)
{
    return replica->sickness.kind == SICKNESS_BLIND || master->sickness.kind == SICKNESS_PORT_CUT ||
           (master->sickness.kind == SICKNESS_PORT_CLOSED && replica->p.uplink.state <= UPLINK_ANNOUNCED);
}

void sickness_turn(struct server *s)
{
    struct scene *scene = s->scene;

    if (s->sickness.kind == SICKNESS_CRASH_LOOP && server_is_up(s))
        crash_again(s);
    if (s->p.master != NOBODY && is_cut(s, &scene->servers[s->p.master])) {
        msec_t until = world_now(scene->world) + (msec_t)2 * SERVER_TURN_MS;

        scene->wire.channels[s->index][s->p.master].blocked_until = until;
        scene->wire.channels[s->p.master][s->index].blocked_until = until;
    }
}

static bool is_stuck(const struct server *s, msec_t began)
{
    if (s->sickness.kind == SICKNESS_LOG_SLOW)
        return world_now(s->scene->world) < began + s->sickness.sync_ms;
    return kinds[s->sickness.kind].stall != 0;
}

bool sickness_delays_sync(const struct server *s, msec_t due)
{
    return (kinds[s->sickness.kind].stall & HEALTH_LOG_STALLED) != 0 && is_stuck(s, due);
}

bool sickness_refuses(const struct server *s, bool is_write)
{
    return s->p.fenced || (is_write ? kinds[s->sickness.kind].refuses_writes : kinds[s->sickness.kind].refuses_reads);
}

bool sickness_was_undetected(const struct server *s)
{
    return kinds[s->sickness.kind].stall != 0 && (s->p.watchdog.stalls == 0 || s->p.watchdog.stood_first);
}

static bool is_candidate(const struct server *s)
{
    const struct own_election *election = &world_node(s->scene->world, s->index)->core->failover->election;

    return election->sent || election->won;
}

void sickness_report(struct server *s, struct cluster_replication *r)
{
    struct watchdog *w = &s->p.watchdog;
    msec_t now = world_now(s->scene->world);
    bool is_full = s->sickness.kind == SICKNESS_DISK_FULL;

    w->stood_first = is_candidate(s) && (w->stalls == 0 || w->stood_first);
    if (w->probe_began == 0)
        w->probe_began = now;
    if (!is_stuck(s, w->probe_began)) {
        if (now - w->probe_began <= s->scene->patience_ms / 4) {
            w->stalls = 0;
            w->proof_began = is_full ? w->proof_began : w->probe_began;
        }
        w->probe_began = 0;
    } else if (now - w->probe_began >= s->scene->patience_ms) {
        w->stalls |= kinds[s->sickness.kind].stall;
    }
    r->health = w->stalls | (is_full ? HEALTH_DISK_FULL : 0);
    r->proven = w->proof_began != 0;
    r->proof_age_ms = now - w->proof_began;
}
