/*
 * master.c - the master's end of the simulated replication links: the stream, the commit position, leases, joining and dropping.
 */
#include "base/check.h"
#include "cluster/identity/identity.h"
#include "cluster/model/node.h"
#include "cluster/sync/sync_shard.h"
#include "scene.h"
#include "server.h"

#include <stdlib.h>

enum { BEAT_MS = 100, TURN_LATE_MS = 100, PACKETS_PER_TURN_MAX = 4, CHECKPOINT_AGE_MAX = 20 };

static int64_t clock_us(const struct server *s)
{
    return server_clock(s) * 1000;
}

static void forget_link(struct server *s, struct follower *f)
{
    if (f->synchronous)
        sync_peers_disconnect(&s->p.peers, f->link);
    *f = (struct follower){0};
}

static void close_link(struct server *s, unsigned replica)
{
    struct follower *f = &s->p.followers[replica];

    if (f->link != 0)
        server_send(s, replica, (struct packet){.type = PACKET_CLOSE, .link = f->link});
    forget_link(s, f);
}

void master_reset(struct server *s)
{
    for (unsigned i = 0; i < s->scene->layout.nodes; i++)
        close_link(s, i);
}

void master_take_view(struct server *s, const struct sync_view *view)
{
    if (view->term != s->p.view.term) {
        master_reset(s);
        server_drop_held(s);
        sync_peers_begin_term(&s->p.peers, s->log.size);
        s->p.turned_at = server_clock(s);
    }
    sync_peers_set_waits(&s->p.peers, view->waits, view->wait_count, clock_us(s));
}

/* ---- What replicas send ---- */

static void send_record(struct server *s, unsigned replica, bool announced)
{
    struct sync_record *record = NULL;

    if (s->p.view.record.term != 0 && announced) {
        record = malloc(sizeof *record);
        check(record != NULL);
        *record = s->p.view.record;
    }
    server_send(s, replica, (struct packet){.type = PACKET_RECORD, .link = s->p.followers[replica].link, .record = record});
}

/* As repl_sync_refuses. */
static bool takes_unannounced(const struct server *s, unsigned replica)
{
    const struct cluster *core = world_node(s->scene->world, s->index)->core, *other = world_node(s->scene->world, replica)->core;
    const struct node *known = other != NULL ? node_find(core, other->myself->id) : NULL;

    if (s->p.view.state == SYNC_STARTING)
        return known != NULL && sync_is_old_replica(known);
    return s->p.view.state != SYNC_ON;
}

static void close_replaced_link(struct server *s, const struct sync_member *member)
{
    const uint64_t link = sync_peers_link(&s->p.peers, member);

    for (unsigned i = 0; i < SCENE_NODES_MAX && link != 0 && !scene_has_bug(s->scene, SERVER_BUG_OLD_LINK_KEPT); i++)
        if (s->p.followers[i].link == link)
            close_link(s, i);
}

static void on_announce(struct server *s, unsigned replica, const struct packet *packet)
{
    struct follower *f = &s->p.followers[replica];
    struct sync_event event = {.type = SYNC_EVENT_ANNOUNCE, .member = packet->announce.self, .promise = packet->announce.promise};
    bool accepted = region_generations_match(packet->announce.generation, s->p.standby.status.generation) &&
                    (event.member.copy != 0 ? server_ask(s, event) : takes_unannounced(s, replica));
    bool data_lost;

    if (!server_is_up(s))
        return;
    data_lost = cluster_data_lost(world_node(s->scene->world, s->index)->core);
    if (!accepted || data_lost || s->p.master != NOBODY || identity_status(server_core(s)) != IDENTITY_STATUS_OK) {
        server_send(s, replica, (struct packet){.type = PACKET_CLOSE, .link = packet->link, .data_lost = accepted && data_lost});
        return;
    }
    close_link(s, replica);
    f->link = packet->link;
    f->standby = packet->announce.standby;
    f->synchronous = event.member.copy != 0 && s->p.view.leading;
    if (f->synchronous && !f->standby) {
        close_replaced_link(s, &event.member);
        f->copy_least = sync_peers_connect(&s->p.peers, &event.member, f->link, clock_us(s));
    }
    send_record(s, replica, event.member.copy != 0);
}

/* As repl_sync_feed_limit. */
static size_t feed_limit(const struct server *s, const struct follower *f)
{
    return f->standby && f->synchronous ? s->p.commit : s->log.size;
}

static void on_psync(struct server *s, unsigned replica, const struct packet *packet)
{
    struct follower *f = &s->p.followers[replica];
    struct journal *snapshot;

    if (packet->position != 0 && packet->position <= s->log.size && journal_history(&s->log, packet->position) == packet->history) {
        f->sent = packet->position;
        server_send(s, replica, (struct packet){.type = PACKET_CONTINUE, .link = f->link, .slot = s->slot});
        return;
    }
    if (feed_limit(s, f) == 0 && s->log.size > 0) {
        close_link(s, replica);
        return;
    }
    snapshot = calloc(1, sizeof *snapshot);
    check(snapshot != NULL);
    f->sent = feed_limit(s, f);
    if (s->scene->regions.on)
        f->copy_least = f->standby && f->sent > CHECKPOINT_AGE_MAX ? f->sent - CHECKPOINT_AGE_MAX : f->sent;
    if (f->copy_least < f->sent && scene_one_in(s->scene, 2)) /* a checkpoint that was made earlier */
        f->sent -= scene_below(s->scene, f->sent - f->copy_least + 1);
    journal_extend(snapshot, &s->log, f->sent);
    server_send(s, replica, (struct packet){.type = PACKET_SNAPSHOT, .link = f->link, .snapshot = snapshot, .slot = s->slot});
}

static void on_ack(struct server *s, unsigned replica, const struct packet *packet)
{
    struct follower *f = &s->p.followers[replica];
    struct sync_ack ack = {packet->position, packet->beat * 1000, s->scene->servers[replica].no_failover ? 0 : s->scene->lease_ms};

    if (!f->online)
        cargo_repeat_ledger(s);
    f->online = true;
    if (ack.synced > s->p.ever_acked[replica])
        s->p.ever_acked[replica] = ack.synced;
    if (scene_has_bug(s->scene, SERVER_BUG_ACK_ANY_TERM))
        ack.synced = s->p.ever_acked[replica];
    if (f->synchronous)
        sync_peers_acknowledge(&s->p.peers, f->link, &ack);
}

void master_receive(struct server *s, unsigned from, const struct packet *packet)
{
    struct follower *f = &s->p.followers[from];

    if (packet->type == PACKET_ANNOUNCE) {
        on_announce(s, from, packet);
    } else if (packet->link != f->link) {
        if (packet->type != PACKET_HANG_UP)
            server_send(s, from, (struct packet){.type = PACKET_CLOSE, .link = packet->link});
    } else if (packet->type == PACKET_PSYNC) {
        on_psync(s, from, packet);
    } else if (packet->type == PACKET_ACK) {
        on_ack(s, from, packet);
    } else {
        forget_link(s, f);
    }
}

/* ---- Committing, joining and dropping: rules 1, 3, 8 and 9 ---- */

/* The greatest position that any awaited replica has synced. */
static lsn_t best_position(const struct sync_peers *peers)
{
    lsn_t best = 0;

    for (size_t i = 0; i < peers->count; i++)
        if (peers->list[i].stage != SYNC_OUTSIDE && peers->list[i].synced > best)
            best = peers->list[i].synced;
    return best;
}

bool master_holds_leases(const struct server *s)
{
    lsn_t position;
    int64_t lease_until_us;

    sync_peers_bound(&s->p.peers, &position, &lease_until_us);
    return clock_us(s) < lease_until_us;
}

static void commit(struct server *s)
{
    size_t own = scene_has_bug(s->scene, SERVER_BUG_MASTER_UNSYNCED) ? s->log.size : s->log.synced;
    lsn_t others;
    int64_t lease_until_us;

    if (s->p.view.state == SYNC_ON && !s->p.view.enough_copies)
        return;
    sync_peers_bound(&s->p.peers, &others, &lease_until_us);
    if (others != UINT64_MAX && scene_has_bug(s->scene, SERVER_BUG_ANY_REPLICA))
        others = best_position(&s->p.peers);
    s->p.commit = others < own ? others : own;
    s->p.leased = clock_us(s) < lease_until_us || scene_has_bug(s->scene, SERVER_BUG_NO_LEASE);
    if (s->p.leased)
        server_release(s);
}

/* What a replica must have synced in order to join. */
static size_t join_position(const struct server *s)
{
    if (scene_has_bug(s->scene, SERVER_BUG_JOIN_BEHIND))
        return 0;
    return scene_has_bug(s->scene, SERVER_BUG_JOIN_AT_COMMIT) ? s->p.commit : s->log.size;
}

static void lead(struct server *s)
{
    struct process *p = &s->p;
    struct sync_moment moment = {clock_us(s), s->scene->replica_timeout_ms * 1000, join_position(s)};
    uint64_t term = p->view.term;
    struct sync_event request;

    sync_peers_tick(&p->peers, &moment);
    commit(s);
    sync_peers_note_end(&p->peers, join_position(s));
    while (p->view.term == term && !server_waits_for_disk(s) && sync_peers_request(&p->peers, &moment, &request)) {
        request.term = term;
        server_ask(s, request);
        sync_peers_answered(&p->peers, &request, moment.now_us);
    }
}

/* The replicas are not to blame for the time in which the master could not serve them. */
static void excuse_replicas(struct server *s)
{
    msec_t gap_ms = server_clock(s) - s->p.turned_at - (s->p.view.leading ? TURN_LATE_MS : 0);

    if (s->p.syncing != 0 && sickness_delays_sync(s, s->p.synced_at))
        gap_ms = server_clock(s) - s->p.turned_at;
    if (gap_ms > 0)
        sync_peers_excuse(&s->p.peers, gap_ms * 1000, clock_us(s));
    s->p.turned_at = server_clock(s);
}

/* ---- The stream ---- */

static void feed(struct server *s, unsigned replica)
{
    struct follower *f = &s->p.followers[replica];
    msec_t clock = server_clock(s),
           shortest_ms = s->scene->lease_ms < s->scene->replica_timeout_ms ? s->scene->lease_ms : s->scene->replica_timeout_ms;
    bool beats = clock - f->beat >= BEAT_MS || clock - f->beat > shortest_ms / 5;

    for (unsigned i = 0; i < PACKETS_PER_TURN_MAX && f->sent < feed_limit(s, f); i++) {
        struct packet packet = {.type = PACKET_WRITES, .link = f->link};

        while (packet.stream.count < PACKET_WRITES_MAX && f->sent < feed_limit(s, f))
            packet.stream.writes[packet.stream.count++] = s->log.entries[f->sent++].write;
        server_send(s, replica, packet);
    }
    if (beats)
        f->beat = clock;
    else if (f->commit_sent >= s->p.commit)
        return;
    f->commit_sent = s->p.commit;
    server_send(s, replica, (struct packet){.type = PACKET_COMMIT, .link = f->link, .position = s->p.commit, .beat = f->beat});
}

void master_turn(struct server *s)
{
    struct process *p = &s->p;

    if (p->view.term != 0)
        excuse_replicas(s);
    if (p->view.leading)
        lead(s);
    for (unsigned i = 0; i < s->scene->layout.nodes; i++)
        if (p->followers[i].online)
            feed(s, i);
}
