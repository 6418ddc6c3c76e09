/*
 * server.c - the simulated server's disk, its clients, and what it does on the core's actions.
 *
 * A node may crash inside any call of the core. Its process is then all zero, so callers check server_is_up before they go on.
 */
#include "server.h"

#include "base/check.h"
#include "cluster/identity/identity.h"
#include "cluster/model/core.h"
#include "cluster/model/node.h"
#include "scene.h"

#include <stdio.h>
#include <stdlib.h>

enum { WATERMARKS_MS = 1000 }; /* between two saves of what the node has heard of its peers */

struct cluster *server_core(const struct server *s)
{
    return world_node(s->scene->world, s->index)->core;
}

bool server_is_up(const struct server *s)
{
    return world_node(s->scene->world, s->index)->core != NULL;
}

bool server_waits_for_disk(const struct server *s)
{
    return world_node(s->scene->world, s->index)->unfinished.count > 0;
}

msec_t server_clock(const struct server *s)
{
    return world_clock(s->scene->world, s->index);
}

void server_send(struct server *s, unsigned to, struct packet packet)
{
    wire_send(&s->scene->wire, s->scene->world, s->index, to, packet);
}

bool server_ask(struct server *s, struct sync_event event)
{
    return world_ask(s->scene->world, s->index, &(struct cluster_event){.type = CLUSTER_EVENT_SYNC, .sync = &event}).ok;
}

void server_report(struct server *s)
{
    struct process *p = &s->p;
    msec_t lease_ms = p->lease_end - server_clock(s);
    struct cluster_replication r = {
        .master = p->master != NOBODY ? p->master_id : NULL,
        .offset = s->log.size,
        .log = {s->log_generation, s->log.synced, journal_history(&s->log, s->log.size)},
        .whole = p->whole,
        .unconfirmed = p->unconfirmed,
        .link_up = p->uplink.state == UPLINK_STREAMING,
        .age_ms = world_now(s->scene->world) - p->uplink.heard,
        .paused = p->pause_reported,
        .promise = p->view.promise,
        .lease_ms = lease_ms > 0 ? lease_ms : 0,
        .lease_to = lease_ms > 0 && p->lease_to[0] != '\0' ? p->lease_to : NULL,
        .commit = p->announced_commit,
    };

    p->report_due = false;
    if (s->scene->patience_ms != 0)
        sickness_report(s, &r);
    world_event(s->scene->world, s->index, &(struct cluster_event){.type = CLUSTER_EVENT_REPLICATION, .replication = &r});
}

/* ---- Starts and crashes ---- */

void server_configure(struct server *s, struct cluster_options *options)
{
    const struct scene *scene = s->scene;

    options->copy_id = s->copy_id;
    options->log = (struct cluster_found_log){
        .generation = s->log_generation, .end = s->log.size, .histories = {journal_history(&s->log, s->log.size)}};
    options->identity_bugs = scene->plant.identity_bugs;
    options->sync_bugs = scene->plant.core_bugs;
    options->config.sync_replication = s->sync_replication;
    options->config.sync_min_copies = (int)scene->min_copies;
    options->config.replica_no_failover = s->no_failover;
    if (scene->grouping.on)
        grouping_configure(s, options);
    options->config.require_full_coverage = scene->full_coverage;
    options->config.allow_reads_when_down = scene->reads_when_down;
    if (scene->patience_ms != 0)
        outbreak_configure(scene, s->index, &options->config);
    if (scene->regions.on)
        regions_configure(s, options);
    s->p.found_size = s->log.size;
    s->p.config = options->config;
    s->p.master = NOBODY;
}

static void end_process(struct server *s)
{
    packet_fini(&(struct packet){.snapshot = s->p.uplink.snapshot});
    standby_end_process(s);
    s->p = (struct process){.master = NOBODY};
}

void server_fini(struct server *s)
{
    end_process(s);
    standby_wipe(s);
    journal_fini(&s->log);
    buf_free(&s->ledger_file);
    buf_free(&s->peer_watermarks);
}

/* Half of all crashes are power cuts, which lose some of the unsynced log and close no connection. */
void server_crashed(struct server *s)
{
    struct scene *scene = s->scene;

    if (scene->blackout || scene_one_in(scene, 2)) {
        size_t kept = scene_one_in(scene, 2) ? 0 : scene_below(scene, s->log.size - s->log.synced + 1);
        const size_t found = s->p.found_size < s->log.size ? s->p.found_size : s->log.size;

        journal_truncate(&s->log, s->log.synced + kept > found ? s->log.synced + kept : found);
        s->history = 0;
    } else {
        master_reset(s);
        replica_disconnect(s);
    }
    end_process(s);
}

void server_lose_data(struct server *s, size_t size)
{
    check(!server_is_up(s));
    journal_truncate(&s->log, size);
    s->copy_id = scene_copy_id(s->scene);
    s->self.copy = 0;
    s->history = 0;
    s->source[0] = '\0';
}

/* ---- The core's actions ---- */

void server_empty(struct server *s)
{
    scene_log(s->scene, s->index, "deletes its keys");
    master_reset(s);
    replica_disconnect(s);
    server_drop_held(s);
    journal_truncate(&s->log, 0);
    s->log_generation++;
    s->history = 0;
    s->p.syncing = 0;
    s->source[0] = '\0';
}

static void promote(struct server *s)
{
    if (s->p.master != NOBODY) {
        s->scene->counts.promotions++;
        outbreak_on_promotion(s->scene, s->index);
        faults_on_promotion(s->scene, s->index);
    }
    replica_disconnect(s);
    s->p.master = NOBODY;
    s->p.whole = s->p.has_role = s->p.report_due = true;
    s->p.unconfirmed = false;
    s->source[0] = '\0';
}

static void replicate(struct server *s, const struct cluster_action *a)
{
    struct process *p = &s->p;

    master_reset(s);
    replica_disconnect(s);
    server_drop_held(s);
    p->cargo.drops_due = 0;
    p->mover = (struct mover_process){0};
    p->master = (int)(a->text[0] != '\0' ? world_node_with(s->scene->world, a->text) : s->index);
    snprintf(p->master_id, sizeof p->master_id, "%s", a->node);
    p->whole = p->whole && strcmp(s->source, a->node) == 0;
    p->unconfirmed = (p->unconfirmed || !p->has_role) && strcmp(s->source, a->node) == 0;
    p->uplink.heard = world_now(s->scene->world);
    p->has_role = p->report_due = true;
}

static void log_view(const struct server *s, const struct sync_view *v)
{
    char record[SCENE_TEXT_MAX];

    scene_describe(s->scene, &v->record, record);
    scene_log(s->scene, s->index, "view %s, promise %llu, term %llu%s%s%s%s, waits for %u, log %zu/%zu, record %s",
              sync_state_name(v->state), (unsigned long long)v->promise, (unsigned long long)v->term, v->member ? ", member" : "",
              v->standing ? ", standing" : "", v->leading ? ", leading" : "", v->changing ? ", changing" : "", v->wait_count, s->log.synced,
              s->log.size, record);
}

static void take_view(struct server *s, const struct sync_view *v)
{
    struct process *p = &s->p;
    bool record_is_new = sync_record_compare(&v->record, &p->view.record) != 0;

    if (s->scene->verbose)
        log_view(s, v);
    oracle_view(s->scene, s, v);
    if (v->promise > p->view.promise) {
        p->uplink.muted |= v->promise > p->uplink.term;
        p->report_due = true;
    }
    master_take_view(s, v);
    if ((record_is_new && v->changing) || (v->standing && !p->view.standing))
        faults_strike_at_change(s->scene, s->index);
    p->view = *v;
    s->self = v->self;
}

void server_obey(struct server *s, const struct cluster_action *a)
{
    switch (a->type) {
    case CLUSTER_PROMOTE:
        promote(s);
        break;
    case CLUSTER_REPLICATE:
        replicate(s, a);
        break;
    case CLUSTER_SYNC:
        take_view(s, a->view);
        break;
    case CLUSTER_PAUSE:
        s->p.pause_end = a->until_ms;
        s->p.pause_reported = false;
        break;
    case CLUSTER_FENCE:
        s->p.fenced = !a->ok;
        s->p.held_count = 0;
        break;
    case CLUSTER_OFFSET_WANTED:
        s->p.wanted = a->offset;
        break;
    case CLUSTER_SLOT_LOST:
        if (cargo_has_slot(s->scene, a->slot)) {
            cargo_drop(s, a->slot);
            break;
        }
        s->p.dropped_due = true;
        server_empty(s);
        break;
    case CLUSTER_FLUSH_DATA:
        server_empty(s);
        break;
    default:
        break;
    }
}

/* ---- Clients ---- */

void server_drop_held(struct server *s)
{
    if (!scene_has_bug(s->scene, SERVER_BUG_HELD_KEPT))
        s->p.held_count = 0;
    mover_end_era(s);
    s->p.commit = 0;
}

void server_release(struct server *s)
{
    struct process *p = &s->p;
    unsigned count = 0;

    while (count < p->held_count && p->held[count].position <= p->commit)
        oracle_reply(s->scene, s, &p->held[count++]);
    p->held_count -= count;
    memmove(p->held, p->held + count, p->held_count * sizeof *p->held);
}

static void execute(struct server *s, unsigned shard, bool is_write)
{
    struct scene *scene = s->scene;
    struct process *p = &s->p;
    bool unheld = !is_write && scene_has_bug(scene, p->master == NOBODY ? SERVER_BUG_READ_UNHELD : SERVER_BUG_REPLICA_UNHELD);
    struct answer reply;

    if (p->held_count == SERVER_HELD_MAX || sickness_refuses(s, is_write))
        return;
    if (is_write) {
        s->history = s->history != 0 ? s->history : ++scene->histories;
        journal_append(&s->log, (struct journal_write){++scene->writes, s->history});
        s->slot = layout_boundary(&scene->layout, shard);
    }
    reply = oracle_execute(scene, s, shard, is_write);
    if (p->view.state == SYNC_OFF || unheld)
        oracle_reply(scene, s, &reply);
    else
        p->held[p->held_count++] = reply;
}

/* A master with an uncommitted write answers no reads, which would hide stale ones. So in some histories writers avoid such masters. */
static bool attracts_writers(const struct server *s)
{
    const struct network *network = world_network(s->scene->world);

    if (!s->scene->wary_writers || !s->scene->faults.active || s->p.view.state == SYNC_OFF)
        return true;
    for (unsigned i = 0; i < s->scene->layout.nodes; i++)
        if (s->p.followers[i].online && (network_cut(network, s->index, i) || network_cut(network, i, s->index)))
            return false;
    return s->p.commit == s->log.size;
}

static void clients_turn(struct server *s)
{
    struct scene *scene = s->scene;
    struct process *p = &s->p;
    const struct cluster *core = world_node(scene->world, s->index)->core;
    bool writes = scene_one_in(scene, scene->write_one_in), reads = scene_one_in(scene, scene->read_one_in);
    int shard = writes || reads ? scene_shard_of(scene, s->index) : NOBODY;
    bool ok = core->ok || (scene->ignores_state && scene->faults.active && p->view.state == SYNC_ON);

    if (shard == NOBODY || !(ok || scene->reads_when_down) || cluster_data_lost(core))
        return;
    if (p->master != NOBODY) {
        if (reads && p->uplink.state == UPLINK_STREAMING)
            execute(s, (unsigned)shard, false);
        return;
    }
    if (p->view.state != SYNC_OFF && !(p->view.leading && (p->view.enough_copies || p->view.state == SYNC_STARTING)))
        return;
    if (reads)
        execute(s, (unsigned)shard, false);
    if (writes && ok && p->pause_end == 0 && attracts_writers(s))
        execute(s, (unsigned)shard, true);
}

/* ---- The turn ---- */

void server_sync(struct server *s)
{
    s->log.synced = s->log.size;
    s->p.syncing = 0;
}

static void disk_turn(struct server *s)
{
    struct process *p = &s->p;
    msec_t now = world_now(s->scene->world);

    if (p->syncing != 0 && now >= p->synced_at && now >= s->disk_stalled_until && !sickness_delays_sync(s, p->synced_at)) {
        s->log.synced = p->syncing;
        p->syncing = 0;
        replica_acknowledge(s);
    }
    if (now % WATERMARKS_MS == 0 && server_is_up(s)) {
        buf_clear(&s->peer_watermarks);
        identity_print_watermarks(server_core(s), &s->peer_watermarks);
    }
    if (p->syncing == 0 && s->log.synced < s->log.size) {
        p->syncing = s->log.size;
        p->synced_at = now + (msec_t)scene_below(s->scene, (uint64_t)s->scene->sync_max_ms + 1);
    }
}

static void pause_turn(struct server *s)
{
    struct process *p = &s->p;

    if (p->pause_end != 0 && server_clock(s) > p->pause_end) {
        p->pause_end = 0;
        p->pause_reported = false;
    }
    if (p->pause_end != 0 && !p->pause_reported && (p->view.state == SYNC_OFF || p->commit == s->log.size))
        p->pause_reported = p->report_due = true;
}

/* A node that is down receives too, and drops the packets. */
static void receive_turn(struct server *s)
{
    struct packet packet;
    unsigned from;

    while (wire_receive(&s->scene->wire, s->scene->world, s->index, &from, &packet)) {
        if (server_is_up(s) && packet.type <= PACKET_HANG_UP)
            master_receive(s, from, &packet);
        else if (server_is_up(s))
            replica_receive(s, from, &packet);
        packet_fini(&packet);
        if (server_waits_for_disk(s))
            return;
    }
}

void server_turn(struct server *s)
{
    sickness_turn(s);
    if (server_is_up(s) && !world_is_running(s->scene->world, s->index))
        return;
    if (server_is_up(s) && s->scene->regions.on)
        traffic_turn(s);
    else if (server_is_up(s)) /* first, so that a process that was frozen meets its clients before it hears any news */
        clients_turn(s);
    receive_turn(s);
    if (server_is_up(s) && s->scene->regions.on)
        standby_turn(s);
    if (!server_is_up(s) || server_waits_for_disk(s))
        return;
    disk_turn(s);
    pause_turn(s);
    s->p.leased = false;
    if (s->p.master == NOBODY)
        master_turn(s);
    else
        replica_turn(s);
    if (s->scene->moving && server_is_up(s))
        mover_turn(s);
    if (s->p.dropped_due && !server_waits_for_disk(s)) {
        s->p.dropped_due = false;
        world_event(s->scene->world, s->index, &(struct cluster_event){.type = CLUSTER_EVENT_DROPPED, .slots = &s->slot, .slot_count = 1});
    }
    if (s->p.report_due)
        server_report(s);
}
