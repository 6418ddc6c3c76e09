/*
 * repl_sync_master.c - the master's side of a synchronous link.
 *
 *   replica: REPLCONF SYNC node-id copy-id promise     master: +SYNC record, +ASYNC [record], or -NOTERM ...
 *   master:  REPLCONF COMMIT position beat             between frames; never logged and never counted
 *   master:  REPLCONF RECORD record                    likewise; only outside a cluster, where there is no bus
 *   replica: REPLCONF ACK offset FACK offset BEAT beat LEASE milliseconds [BUSY milliseconds] ...
 *
 * A beat is the master's clock at the time of sending, so the answer itself says when its lease began. Outside a cluster a replica passes
 * the commit position and the record on to its own replicas, which hold their reads in the same way but cannot join.
 */
#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/num.h"
#include "base/words.h"
#include "server/client/clients.h"
#include "server/node/commit_gate.h"
#include "server/node/group_view.h"
#include "server/node/health.h"
#include "server/replication/sync/repl_sync_priv.h"
#include "server/run/call.h"
#include "server/run/execute.h"
#include "server/run/session.h"

enum { COMMIT_LOOK_MS = 1 }; /* a commit position travels with the next data, or alone after this time */
enum { SNAPSHOT_COMMIT_MS = 10000 };

/* ---- The commit gate ---- */

static bool lacks_copies(const struct repl_sync *s)
{
    return s->view.state == SYNC_ON && !s->view.enough_copies;
}

void repl_sync_advance(struct repl_sync *s)
{
    lsn_t position = 0;
    int64_t lease_until_us = 0;

    if (commit_gate_mode(s->gate) != COMMIT_MASTER)
        return;
    if (!lacks_copies(s))
        sync_peers_bound(&s->peers, &position, &lease_until_us);
    commit_gate_advance(s->gate, position, lease_until_us);
}

static void set_stalled(struct repl_sync *s, bool stalled)
{
    if (stalled && !s->stalled)
        log_event(LOG_WARNING, "sync_stalled members=%u: commands are refused, because %s", s->view.record.member_count,
                  lacks_copies(s) ? "there are fewer copies than sync-min-copies" : "a member is silent and cannot be dropped");
    if (!stalled && s->stalled)
        log_event(LOG_NOTICE, "sync_resumed members=%u", s->view.record.member_count);
    s->stalled = stalled;
    commit_gate_set_stalled(s->gate, stalled);
}

/* ---- Joining and dropping ---- */

/* Whether the shard cannot commit without another member, or may soon need a successor for this master. */
static bool needs_members(const struct repl_sync *s)
{
    return lacks_copies(s) || (s->view.wait_count == 0 && node_health(s->repl->node) != 0);
}

/* A server outside the group may follow its master, but the core would refuse it only after writes have waited for it. */
static bool is_in_group(void *node, const char *id)
{
    struct group_view view;

    group_view_get(node, &view);
    for (unsigned i = 0; i < view.node_count; i++)
        if (strcmp(view.nodes[i].id, id) == 0)
            return true;
    return false;
}

void repl_sync_master_tick(struct repl_sync *s)
{
    struct repl *r = s->repl;
    struct sync_moment m = {s->ticked_us, atomic_load(&s->timeout_ms) * 1000, wal_written(r->wal)};
    uint64_t term = s->view.term;
    struct sync_event request;

    if (!s->view.leading || s->is_replica)
        return;
    if (needs_members(s))
        sync_peers_pardon(&s->peers, m.now_us);
    if (node_is_group(r->node))
        sync_peers_keep_out(&s->peers, m.now_us, r->node, is_in_group);
    sync_peers_tick(&s->peers, &m);
    repl_sync_advance(s);
    sync_peers_note_end(&s->peers, wal_tail(r->wal));
    set_stalled(s, lacks_copies(s) || sync_peers_stalled(&s->peers, &m));
    /* A master that stops must not disqualify the replica that is to replace it. */
    while (s->view.term == term && !node_is_stopping(r->node) && sync_peers_request(&s->peers, &m, &request)) {
        request.term = term;
        pthread_mutex_unlock(&s->lock);
        if (repl_sync_ask(s, &request) != OK)
            log_event(LOG_VERBOSE, "sync_request_refused node=%s reason=\"%s\"", request.member.node, err_text());
        pthread_mutex_lock(&s->lock);
        sync_peers_answered(&s->peers, &request, m.now_us);
        repl_sync_advance(s);
    }
}

/* ---- A replica's connection ---- */

/* Under `lock`: the term of the stream that this node can give; 0: none. */
static uint64_t term_to_serve(const struct repl_sync *s)
{
    if (s->is_replica)
        return s->pair != NULL ? s->stream_term : 0;
    return s->view.leading ? s->view.term : 0;
}

static void close_link(struct replica *list, uint64_t link)
{
    for (struct replica *p = list; p != NULL && link != 0; p = p->next)
        if (!p->gone && client_id(p->client) == link)
            client_close(p->client);
}

/* list.lock is held around the decision, so that a view which ends the term finds the connection in that term and closes it. */
static bool admit(struct repl *r, struct replica *p, const struct sync_member *member, struct buf *answer)
{
    struct repl_sync *s = r->sync;
    uint64_t replaced = 0;
    bool admitted;

    pthread_mutex_lock(&r->list.lock);
    pthread_mutex_lock(&s->lock);
    p->sync = (struct sync_feed){.term = s->view.state != SYNC_OFF ? term_to_serve(s) : 0, .told_version = s->record_version};
    p->sync.era = commit_gate_era(s->gate);
    admitted = s->view.state == SYNC_OFF || p->sync.term != 0;
    if (p->sync.term != 0 && !s->is_replica && (!p->standby || sync_record_has(&s->view.record, member))) {
        replaced = sync_peers_link(&s->peers, member);
        p->sync.copy_least = sync_peers_connect(&s->peers, member, client_id(p->client), commit_gate_now_us());
    }
    buf_append_str(answer, p->sync.term != 0 ? "SYNC" : "ASYNC");
    if (s->view.record.term != 0) {
        buf_append_byte(answer, ' ');
        sync_record_print(&s->view.record, answer);
    }
    buf_append_byte(answer, 0);
    pthread_mutex_unlock(&s->lock);
    /*
     * The former link no longer counts, but it may lead to a process that is alive, such as the paused original of a clone. That process
     * must announce itself again. Outside a cluster nothing stops either of two such processes, so they would take turns for ever.
     */
    if (s->pair == NULL) {
        close_link(r->list.replicas, replaced);
        close_link(r->list.strays, replaced);
    }
    pthread_mutex_unlock(&r->list.lock);
    return admitted;
}

enum err repl_sync_announced(struct repl *r, struct call *c, struct replica *p)
{
    struct sync_event event = {.type = SYNC_EVENT_ANNOUNCE};
    struct buf answer = {0};
    uint64_t copy;
    enum err e;

    if (c->session->in_exec || c->session->is_replica || p->sync.term != 0)
        return reply_error(c, "ERR REPLCONF SYNC is allowed only once, before PSYNC and outside a transaction");
    if (!num_parse_u64(c->argv[3], &copy) || !num_parse_u64(c->argv[4], &event.promise) || event.promise > SYNC_TERM_MAX ||
        !sync_member_set(&event.member, c->argv[2], copy))
        return reply_syntax(c);
    if (!c->executor->may_wait) /* the keeper may be writing its file */
        return ERR_COLD;
    if (repl_sync_ask(r->sync, &event) != OK)
        return reply_error(c, "%s%s", strncmp(err_text(), "NOTERM ", strlen("NOTERM ")) == 0 ? "" : "ERR ", err_text());
    if (admit(r, p, &event.member, &answer))
        e = reply_status(c, (const char *)answer.data);
    else
        e = reply_error(c, "NOTERM This node has no term of its shard");
    buf_free(&answer);
    return e;
}

/*
 * A node that has the data but not the record could win an ordinary election, so it is refused. The exception is a replica that runs Redis
 * or an older version while the mode is starting, because the mode is not turned on as long as such a replica exists.
 */
bool repl_sync_refuses(struct repl *r, struct replica *p)
{
    struct repl_sync *s = r->sync;
    struct sync_keeper keeper;
    enum sync_peer_kind kind;
    enum sync_state state;
    char ip[REPL_IP_MAX];
    bool announced;
    int port;

    pthread_mutex_lock(&r->list.lock);
    replica_address(p, ip, &port);
    pthread_mutex_lock(&s->lock);
    state = s->view.state;
    announced = p->sync.term != 0;
    keeper = s->keeper;
    pthread_mutex_unlock(&s->lock);
    pthread_mutex_unlock(&r->list.lock);
    if (announced || (state != SYNC_ON && state != SYNC_STARTING) || keeper.peer_kind == NULL)
        return false;
    kind = keeper.peer_kind(keeper.context, ip, port);
    return kind == SYNC_PEER_NODE || (kind == SYNC_PEER_OLD_REPLICA && state == SYNC_ON);
}

void repl_sync_acknowledged(struct repl *r, const struct replica *p, const struct repl_ack *ack)
{
    struct repl_sync *s = r->sync;
    const struct sync_ack taken = {ack->fsynced, ack->beat, ack->lease_ms};

    if (!ack->has_fsynced || ack->fsynced > wal_tail(r->wal) || ack->beat > commit_gate_now_us())
        return;
    pthread_mutex_lock(&s->lock);
    sync_peers_acknowledge(&s->peers, client_id(p->client), &taken); /* the table has no links of other terms */
    if (ack->busy_ms > 0 && sync_peers_note_busy(&s->peers, client_id(p->client), (int64_t)ack->busy_ms * 1000, commit_gate_now_us()))
        commit_gate_note_progress(s->gate);
    repl_sync_advance(s);
    pthread_mutex_unlock(&s->lock);
}

void repl_sync_disconnected(struct repl *r, uint64_t link)
{
    struct repl_sync *s = r->sync;

    pthread_mutex_lock(&s->lock);
    sync_peers_disconnect(&s->peers, link);
    background_wake(&s->thread);
    pthread_mutex_unlock(&s->lock);
}

bool repl_sync_may_take_over(struct repl *r, const struct replica *p)
{
    struct repl_sync *s = r->sync;
    bool may;

    pthread_mutex_lock(&s->lock);
    may = s->view.state == SYNC_OFF;
    for (size_t i = 0; i < s->peers.count; i++)
        may = may || (s->peers.list[i].link == client_id(p->client) && s->peers.list[i].stage == SYNC_AWAITED);
    pthread_mutex_unlock(&s->lock);
    return may;
}

/* ---- Standby nodes get only what is committed (sync-replication.md, rule 22) ---- */

lsn_t repl_sync_feed_limit(struct repl *r, const struct replica *p)
{
    return p->standby && p->sync.term != 0 ? commit_gate_position(r->sync->gate) : UINT64_MAX;
}

enum err repl_sync_await_snapshot(struct repl *r, const struct replica *p, lsn_t position)
{
    if (position <= repl_sync_feed_limit(r, p))
        return OK;
    if (commit_gate_await_copy(r->sync->gate, (struct commit_ticket){p->sync.era, position}, clock_steady_ms() + SNAPSHOT_COMMIT_MS) != OK)
        return err_set(ERR_CLOSED, "the in-sync set has not committed the snapshot for this standby node");
    return OK;
}

/* ---- Beats ---- */

/* Under `lock`. */
static void tell_record(const struct repl_sync *s, struct sync_feed *f, struct buf *chunk)
{
    struct buf text = {0};

    sync_record_print(&s->view.record, &text);
    WORDS(chunk, SLICE_LITERAL("REPLCONF"), SLICE_LITERAL("RECORD"), buf_slice(&text));
    buf_free(&text);
    f->told_version = s->record_version;
}

int repl_sync_feed(struct repl *r, struct replica *p, struct buf *chunk)
{
    struct repl_sync *s = r->sync;
    struct sync_feed *f = &p->sync;
    int64_t now_us = commit_gate_now_us(), lease_ms = atomic_load(&s->lease_ms), timeout_ms = atomic_load(&s->timeout_ms);
    int64_t period_ms = 1 + (lease_ms < timeout_ms ? lease_ms : timeout_ms) / 5;
    bool current, stalled, beats, awaits_commit;
    lsn_t commit;

    period_ms = period_ms < SYNC_BEAT_MS ? period_ms : SYNC_BEAT_MS;
    pthread_mutex_lock(&s->lock);
    current = f->term == term_to_serve(s);
    stalled = s->stalled;
    commit = commit_gate_position(s->gate);
    if (current && s->pair != NULL && f->told_version != s->record_version)
        tell_record(s, f, chunk);
    pthread_mutex_unlock(&s->lock);
    if (!current) { /* the stream of an intermediate replica has ended */
        client_close(p->client);
        return SYNC_BEAT_MS;
    }
    beats = now_us - f->beat_us >= period_ms * 1000;
    f->beat_us = beats ? now_us : f->beat_us;
    if (beats || commit > f->told_commit) {
        words_head(chunk, 4);
        words_add(chunk, SLICE_LITERAL("REPLCONF"));
        words_add(chunk, SLICE_LITERAL("COMMIT"));
        words_add_number(chunk, (int64_t)commit);
        words_add_number(chunk, f->beat_us);
        f->told_commit = commit;
    }
    awaits_commit = p->standby ? p->sent < wal_written(r->wal) : commit < p->sent;
    return awaits_commit && !stalled ? COMMIT_LOOK_MS : (int)(period_ms - (now_us - f->beat_us) / 1000);
}
