/*
 * master.c - the master's end of the simulated replication links: the stream, the commit position, leases, joining and dropping.
 */
#include "base/check.h"
#include "scene.h"
#include "server.h"

#include <stdlib.h>

enum { BEAT_MS = 100, REQUEST_AGAIN_MS = 200, JOIN_LAG_MAX = 8, PACKETS_PER_TURN_MAX = 4 };

static void close_link(struct server *s, unsigned replica)
{
    struct follower *f = &s->p.followers[replica];

    if (f->link != 0)
        server_send(s, replica, (struct packet){.type = PACKET_CLOSE, .link = f->link});
    f->link = 0;
    f->online = f->joining = false;
}

void master_reset(struct server *s)
{
    for (unsigned i = 0; i < s->scene->layout.nodes; i++) {
        struct follower *f = &s->p.followers[i];

        close_link(s, i);
        if (scene_has_bug(s->scene, SERVER_BUG_ACK_ANY_TERM))
            *f = (struct follower){.member = f->member, .acked = f->acked, .has_acked = f->has_acked};
        else
            *f = (struct follower){0};
        f->due_since = world_now(s->scene->world);
    }
}

/* ---- What replicas send ---- */

static void send_record(struct server *s, unsigned replica)
{
    struct sync_record *record = NULL;

    if (s->p.view.record.term != 0 && s->p.followers[replica].member.copy != 0) {
        record = malloc(sizeof *record);
        check(record != NULL);
        *record = s->p.view.record;
    }
    server_send(s, replica, (struct packet){.type = PACKET_RECORD, .link = s->p.followers[replica].link, .record = record});
}

static void on_announce(struct server *s, unsigned replica, const struct packet *packet)
{
    struct follower *f = &s->p.followers[replica];
    struct sync_event event = {.type = SYNC_EVENT_ANNOUNCE, .member = packet->announce.self, .promise = packet->announce.promise};
    bool accepted = event.member.copy != 0 ? server_ask(s, event) : s->p.view.state != SYNC_ON, data_lost;

    if (!server_is_up(s))
        return;
    data_lost = cluster_data_lost(world_node(s->scene->world, s->index)->core);
    if (!accepted || data_lost || s->p.master != NOBODY) {
        server_send(s, replica, (struct packet){.type = PACKET_CLOSE, .link = packet->link, .data_lost = accepted && data_lost});
        return;
    }
    close_link(s, replica);
    if (!sync_member_equal(&f->member, &event.member))
        *f = (struct follower){.member = event.member, .due_since = f->due_since};
    f->link = packet->link;
    send_record(s, replica);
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
    snapshot = calloc(1, sizeof *snapshot);
    check(snapshot != NULL);
    journal_extend(snapshot, &s->log, s->log.size);
    f->sent = s->log.size;
    server_send(s, replica, (struct packet){.type = PACKET_SNAPSHOT, .link = f->link, .snapshot = snapshot, .slot = s->slot});
}

static void on_ack(struct server *s, struct follower *f, const struct packet *packet)
{
    msec_t lease_end = packet->beat + s->scene->lease_ms * 9 / 10;

    f->online = f->has_acked = true;
    if (packet->position > f->acked)
        f->acked = packet->position;
    if (packet->beat != 0 && lease_end > f->lease_end)
        f->lease_end = lease_end;
    if (f->acked >= f->due_position) {
        f->due_position = s->log.size;
        f->due_since = world_now(s->scene->world);
    }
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
        on_ack(s, f, packet);
    } else {
        f->link = 0;
        f->online = f->joining = false;
        f->due_since -= s->scene->replica_timeout_ms; /* a member that closes its link is dropped at once */
    }
}

/* ---- Committing: rules 1 and 3 ---- */

static struct follower *follower_of(struct server *s, const struct sync_member *member)
{
    for (unsigned i = 0; i < s->scene->layout.nodes; i++)
        if (s->p.followers[i].member.copy == member->copy && sync_member_equal(&s->p.followers[i].member, member))
            return &s->p.followers[i];
    return NULL;
}

/* What the replicas that the master waits for have said. */
struct tally {
    unsigned count, silent, without_lease;
    size_t least, most; /* acknowledged */
};

static void count_in(struct tally *t, const struct follower *f, msec_t clock)
{
    t->count++;
    if (f == NULL || !f->has_acked) {
        t->silent++;
        return;
    }
    t->without_lease += f->lease_end <= clock;
    t->least = f->acked < t->least ? f->acked : t->least;
    t->most = f->acked > t->most ? f->acked : t->most;
}

static void commit_turn(struct server *s)
{
    struct process *p = &s->p;
    struct tally t = {.least = SIZE_MAX};
    size_t reached = scene_has_bug(s->scene, SERVER_BUG_MASTER_UNSYNCED) ? s->log.size : s->log.synced;
    msec_t clock = server_clock(s);

    for (unsigned i = 0; i < p->view.wait_count; i++)
        count_in(&t, follower_of(s, &p->view.waits[i]), clock);
    for (unsigned i = 0; i < s->scene->layout.nodes; i++)
        if (p->followers[i].joining)
            count_in(&t, &p->followers[i], clock);
    if (t.silent > 0)
        return;
    if (t.count > 0 && scene_has_bug(s->scene, SERVER_BUG_ANY_REPLICA))
        t.least = t.most;
    reached = t.least < reached ? t.least : reached;
    p->commit = reached > p->commit ? reached : p->commit;
    if (t.without_lease == 0 || scene_has_bug(s->scene, SERVER_BUG_NO_LEASE))
        server_release(s);
}

/* ---- Joining and dropping: rules 8 and 9 ---- */

static bool is_awaited(const struct server *s, const struct follower *f)
{
    for (unsigned i = 0; i < s->p.view.wait_count; i++)
        if (s->p.view.waits[i].copy == f->member.copy && sync_member_equal(&s->p.view.waits[i], &f->member))
            return true;
    return false;
}

static bool lags(const struct server *s, const struct follower *f)
{
    return world_now(s->scene->world) - f->due_since >= s->scene->replica_timeout_ms;
}

static size_t join_position(const struct server *s)
{
    if (scene_has_bug(s->scene, SERVER_BUG_JOIN_BEHIND))
        return 0;
    return scene_has_bug(s->scene, SERVER_BUG_JOIN_AT_COMMIT) ? s->p.commit : s->log.size;
}

static void join_turn(struct server *s, struct follower *f)
{
    msec_t now = world_now(s->scene->world);

    if (!f->online || f->member.copy == 0 || lags(s, f)) {
        f->joining = false;
        return;
    }
    if (!f->joining && now >= f->join_at && f->acked + JOIN_LAG_MAX >= s->log.size && (f->drop_requested || !is_awaited(s, f))) {
        f->joining = true;
        f->join_position = join_position(s);
    }
    if (!f->joining || f->acked < f->join_position)
        return;
    f->joining = f->drop_requested = false;
    f->join_at = now + REQUEST_AGAIN_MS;
    server_ask(s, (struct sync_event){.type = SYNC_EVENT_READY, .member = f->member, .term = s->p.view.term});
}

/* Asks to drop at most one member, because the request changes the view. */
static void drop_turn(struct server *s)
{
    msec_t now = world_now(s->scene->world);

    for (unsigned i = 0; i < s->p.view.wait_count; i++) {
        struct follower *f = follower_of(s, &s->p.view.waits[i]);

        if (f == NULL) /* it has not connected in this term; the master's own entry has the time since the term began */
            f = &s->p.followers[s->index];
        if (!lags(s, f) || now < f->drop_at || (f == &s->p.followers[s->index] && !scene_one_in(s->scene, s->p.view.wait_count)))
            continue;
        f->drop_requested = true;
        f->drop_at = now + REQUEST_AGAIN_MS;
        server_ask(s, (struct sync_event){.type = SYNC_EVENT_DROP, .member = s->p.view.waits[i], .term = s->p.view.term});
        return;
    }
}

/* ---- The stream ---- */

static void feed(struct server *s, unsigned replica)
{
    struct follower *f = &s->p.followers[replica];
    msec_t now = world_now(s->scene->world);

    for (unsigned i = 0; i < PACKETS_PER_TURN_MAX && f->sent < s->log.size; i++) {
        struct packet packet = {.type = PACKET_WRITES, .link = f->link};

        while (packet.stream.count < PACKET_WRITES_MAX && f->sent < s->log.size)
            packet.stream.writes[packet.stream.count++] = s->log.entries[f->sent++].write;
        server_send(s, replica, packet);
    }
    if (now < f->beat_at && f->commit_sent == s->p.commit)
        return;
    f->beat_at = now + BEAT_MS;
    f->commit_sent = s->p.commit;
    server_send(s, replica, (struct packet){.type = PACKET_COMMIT, .link = f->link, .position = s->p.commit, .beat = server_clock(s)});
}

void master_turn(struct server *s)
{
    struct process *p = &s->p;
    unsigned nodes = s->scene->layout.nodes;

    if (p->view.leading && p->view.enough_copies)
        commit_turn(s);
    for (unsigned i = 0; i < nodes; i++) {
        if (p->followers[i].online && p->record_due && p->view.leading && s->scene->records_on_links)
            send_record(s, i);
        if (p->followers[i].online)
            feed(s, i);
    }
    p->record_due = p->record_due && !p->view.leading;
    for (unsigned i = 0; i < nodes && p->view.leading; i++)
        join_turn(s, &p->followers[i]);
    if (p->view.leading)
        drop_turn(s);
}
