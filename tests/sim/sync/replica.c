/*
 * replica.c - the replica's end of a simulated replication link.
 *
 *     DOWN -> ANNOUNCED -> ASKED -> STREAMING
 *                            \-> LOADING -/
 *
 * A rewind and a full sync are the same here: after some time, one durable step replaces the log with the master's snapshot.
 */
#include "scene.h"
#include "server.h"

#include <stdio.h>
#include <string.h>

enum { RETRY_MAX_MS = 400, LINK_TIMEOUT_MS = 3000 };

static void send_up(struct server *s, struct packet packet)
{
    packet.link = s->p.uplink.link;
    server_send(s, (unsigned)s->p.master, packet);
}

void replica_disconnect(struct server *s)
{
    struct uplink *u = &s->p.uplink;
    msec_t now = world_now(s->scene->world);

    if (u->state == UPLINK_DOWN)
        return;
    send_up(s, (struct packet){.type = PACKET_HANG_UP});
    packet_fini(&(struct packet){.snapshot = u->snapshot});
    *u = (struct uplink){.heard = now, .retry_at = now + (msec_t)scene_below(s->scene, RETRY_MAX_MS)};
    server_drop_held(s);
    standby_end_link(s);
    s->p.report_due = true;
}

void replica_acknowledge(struct server *s)
{
    size_t position = scene_has_bug(s->scene, SERVER_BUG_REPLICA_UNSYNCED) ? s->log.size : s->log.synced;

    if (s->p.uplink.state == UPLINK_STREAMING && !s->p.uplink.muted)
        send_up(s, (struct packet){.type = PACKET_ACK, .position = position, .beat = s->p.uplink.beat});
}

static void begin_streaming(struct server *s)
{
    s->p.uplink.state = UPLINK_STREAMING;
    s->p.whole = s->p.report_due = true;
    s->p.unconfirmed = false;
    s->slot = s->p.uplink.slot;
    s->history = 0;
    snprintf(s->source, sizeof s->source, "%s", s->p.master_id);
    replica_acknowledge(s);
}

static bool must_announce_again(const struct server *s)
{
    const struct uplink *u = &s->p.uplink;

    if (u->state == UPLINK_STREAMING && u->announced.copy != 0 && scene_has_bug(s->scene, SERVER_BUG_COPY_UNANNOUNCED))
        return false;
    return u->announced.copy == 0 ? s->p.view.state != SYNC_OFF : u->announced.copy != s->p.view.self.copy;
}

static void on_record(struct server *s, const struct sync_record *record)
{
    struct uplink *u = &s->p.uplink;
    struct sync_event event = {.type = SYNC_EVENT_RECORD, .record = record};
    unsigned link = u->link;
    uint64_t promise = record != NULL && sync_record_same_set(record, &s->p.view.record) ? s->p.view.promise : 0;
    bool accepted;

    snprintf(event.member.node, sizeof event.member.node, "%s", s->p.master_id);
    accepted = u->announced.copy == 0 || server_ask(s, event);
    if (u->link != link) /* the node has crashed, or has another role */
        return;
    if (!accepted || must_announce_again(s)) {
        replica_disconnect(s);
    } else {
        u->state = UPLINK_ASKED;
        u->term = record != NULL && record->mark != SYNC_OFF ? record->term : 0;
        u->origin = record != NULL ? record->origin : 0;
        u->muted = s->p.view.promise > promise && s->p.view.promise > u->term; /* it may have stood in the same step */
        oracle_stream(s->scene, s->index, u->term, promise);
        send_up(s, (struct packet){.type = PACKET_PSYNC,
                                   .position = s->standby.needs_copy ? 0 : s->log.size,
                                   .history = journal_history(&s->log, s->log.size)});
    }
}

static void on_snapshot(struct server *s, struct packet *packet)
{
    struct uplink *u = &s->p.uplink;

    scene_log(s->scene, s->index, "begins to load a snapshot");
    u->state = UPLINK_LOADING;
    u->snapshot = packet->snapshot;
    u->slot = packet->slot;
    packet->snapshot = NULL;
    u->loaded_at = u->heard + (msec_t)scene_below(s->scene, (uint64_t)s->scene->load_max_ms + 1);
    s->p.whole = s->p.unconfirmed = false;
    s->p.report_due = true;
}

void replica_replace_log(struct server *s, struct journal **snapshot)
{
    struct journal old = s->log;

    scene_log(s->scene, s->index, "replaces its log of %zu writes with %zu of node %d", old.size, (*snapshot)->size, s->p.master);
    s->scene->counts.rewinds += !journal_contains(*snapshot, &old);
    s->scene->counts.copies += s->p.standby.status.standby && old.size > 0; /* a simulated empty log has no history to resume */
    s->log = **snapshot;
    s->log_generation++;
    s->history = 0;
    s->standby.needs_copy = false;
    server_sync(s);
    **snapshot = old;
    packet_fini(&(struct packet){.snapshot = *snapshot});
    *snapshot = NULL;
}

static void install_snapshot(struct server *s)
{
    if (s->p.standby.status.standby && !standby_may_switch(s))
        return;
    replica_replace_log(s, &s->p.uplink.snapshot);
    begin_streaming(s);
    if (s->scene->regions.on && s->p.uplink.state == UPLINK_STREAMING)
        async_mover_receive_copy(s);
}

static void grant_lease(struct server *s, msec_t beat)
{
    struct process *p = &s->p;
    msec_t clock = server_clock(s);

    if (p->lease_end <= clock)
        memcpy(p->lease_to, p->master_id, sizeof p->lease_to);
    else if (strcmp(p->lease_to, p->master_id) != 0)
        p->lease_to[0] = '\0'; /* two nodes may hold one */
    p->lease_end = clock + s->scene->lease_ms;
    p->uplink.beat = beat;
}

static void on_commit(struct server *s, const struct packet *packet)
{
    s->p.commit = packet->position;
    if (packet->position != 0 && s->p.uplink.term != 0)
        s->p.announced_commit = (struct sync_commit){s->p.uplink.origin + s->p.uplink.term, packet->position};
    if (!s->p.uplink.muted && s->p.uplink.term != 0 && !s->no_failover && !s->p.view.standby)
        grant_lease(s, packet->beat);
    replica_acknowledge(s);
}

static void on_write(struct server *s, struct journal_write write)
{
    if (s->scene->regions.on) {
        journal_append(&s->p.standby.received, write);
    } else {
        cargo_receive(s, write);
        journal_append(&s->log, write);
    }
}

void replica_receive(struct server *s, unsigned from, struct packet *packet)
{
    struct process *p = &s->p;

    if (packet->link != p->uplink.link) {
        if (packet->type != PACKET_CLOSE)
            server_send(s, from, (struct packet){.type = PACKET_HANG_UP, .link = packet->link});
        return;
    }
    p->uplink.heard = world_now(s->scene->world);
    switch (packet->type) {
    case PACKET_RECORD:
        on_record(s, packet->record);
        break;
    case PACKET_CONTINUE:
        p->uplink.slot = packet->slot;
        begin_streaming(s);
        break;
    case PACKET_SNAPSHOT:
        on_snapshot(s, packet);
        break;
    case PACKET_WRITES:
        for (unsigned i = 0; i < packet->stream.count; i++)
            on_write(s, packet->stream.writes[i]);
        break;
    case PACKET_COMMIT:
        on_commit(s, packet);
        break;
    default:
        p->was_refused = p->uplink.state == UPLINK_ANNOUNCED;
        p->whole |= p->unconfirmed && packet->data_lost;
        replica_disconnect(s);
        break;
    }
}

static void announce(struct server *s)
{
    struct uplink *u = &s->p.uplink;

    u->state = UPLINK_ANNOUNCED;
    u->link = ++s->scene->links;
    u->announced = s->p.view.state != SYNC_OFF || s->p.was_refused ? s->p.view.self : (struct sync_member){0};
    s->p.was_refused = false;
    u->heard = world_now(s->scene->world);
    send_up(s, (struct packet){.type = PACKET_ANNOUNCE,
                               .announce = {u->announced, s->p.view.promise, s->p.standby.status.generation, s->p.standby.status.standby}});
}

void replica_turn(struct server *s)
{
    struct process *p = &s->p;
    struct uplink *u = &p->uplink;
    msec_t now = world_now(s->scene->world);

    if (u->state == UPLINK_DOWN) {
        if (now >= u->retry_at && !p->view.standing && p->master != (int)s->index && standby_may_connect(s))
            announce(s);
    } else if (now - u->heard > LINK_TIMEOUT_MS || (u->muted && !p->view.standing) || must_announce_again(s)) {
        replica_disconnect(s);
    } else if (u->state == UPLINK_LOADING && now >= u->loaded_at) {
        install_snapshot(s);
    } else if (u->state == UPLINK_STREAMING) {
        server_release(s);
    }
    if (p->wanted != 0 && s->log.size >= p->wanted) {
        p->wanted = 0;
        p->report_due = true;
    }
}
