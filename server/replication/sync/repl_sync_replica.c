/*
 * repl_sync_replica.c - the replica's side of a synchronous link. repl_sync_master.c shows the messages.
 *
 * (1) The master's record is saved before any data of its stream is taken.
 * (2) A lease is recorded under the same lock that raises the promise. So once the promise is above the stream's term, no further lease is
 *     granted, and the keeper's next report has the end of the last one.
 * (3) Only what is on stable storage counts for the master, so the log is synced whenever the input has been used up. What arrives
 *     during one sync is covered by the next.
 * (4) The master knows a link by the ids that were announced on it, so the link ends when this node takes other ids.
 * (5) A master's log only grows within a term. So when this node changes to another address of its master, as it does to turn on TLS, held
 *     output survives if the first attempt continues the stream in the same term.
 */
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/num.h"
#include "base/thread.h"
#include "base/words.h"
#include "cluster/cluster.h"
#include "engine/store/damage.h"
#include "server/node/commit_gate.h"
#include "server/replication/state/repl_copy_state.h"
#include "server/replication/state/repl_users.h"
#include "server/replication/sync/repl_sync_priv.h"
#include "server/replication/wire/repl_wire.h"

enum { LOOK_MS = 10, SHOWN_MAX = 200 };

/* ---- Passing the master's record to the keeper ---- */

void repl_sync_take_offer(struct repl_sync *s)
{
    const struct sync_record record = s->offer.record;
    const struct sync_event event = {.type = SYNC_EVENT_RECORD, .member = s->offer.master, .record = record.term != 0 ? &record : NULL};
    enum err e;

    s->offer.state = OFFER_TAKEN;
    pthread_mutex_unlock(&s->lock);
    e = repl_sync_ask(s, &event);
    pthread_mutex_lock(&s->lock);
    if (s->offer.state != OFFER_TAKEN) /* that link has ended meanwhile */
        return;
    snprintf(s->offer.error, sizeof s->offer.error, "%s", e == OK ? "" : err_text());
    s->offer.state = OFFER_ANSWERED;
    pthread_cond_broadcast(&s->changed);
}

static enum err offer(struct repl_wire *w, const struct sync_record *record)
{
    struct repl *r = w->repl;
    struct repl_sync *s = r->sync;
    struct sync_offer made = {.state = OFFER_WAITING, .record = *record};
    bool wanted = true;

    pthread_mutex_lock(&r->link.lock);
    memcpy(made.master.node, r->link.primary_id, sizeof made.master.node);
    pthread_mutex_unlock(&r->link.lock);
    pthread_mutex_lock(&s->lock);
    s->offer = made;
    background_wake(&s->thread);
    while (wanted && s->offer.state != OFFER_ANSWERED) {
        (void)thread_wait_until(&s->changed, &s->lock, clock_steady_ms() + LOOK_MS);
        pthread_mutex_unlock(&s->lock);
        wanted = repl_link_wanted(r, w->generation);
        pthread_mutex_lock(&s->lock);
    }
    made = s->offer;
    s->offer.state = OFFER_NONE;
    pthread_mutex_unlock(&s->lock);
    if (!wanted)
        return err_set(ERR_CLOSED, "the master has changed, or replication was stopped");
    return made.error[0] == '\0' ? OK : err_set(ERR_INVALID, "%s", made.error);
}

/* ---- Reconnecting within a term (5) ---- */

void repl_sync_keep_era(struct repl *r)
{
    struct repl_sync *s = r->sync;

    pthread_mutex_lock(&s->lock);
    s->kept_term = s->stream_term != 0 ? s->commit.term_id : 0;
    s->is_reconnecting = false;
    pthread_mutex_unlock(&s->lock);
}

/* Returns whether the era goes on, which it does only if it was kept for this term. */
static bool continue_era(struct repl_sync *s, uint64_t term_id)
{
    bool continues;

    pthread_mutex_lock(&s->lock);
    continues = s->kept_term != 0 && s->kept_term == term_id;
    if (s->kept_term != 0 && !continues) {
        s->kept_term = 0;
        repl_sync_set_mode(s);
    }
    pthread_mutex_unlock(&s->lock);
    return continues;
}

void repl_sync_end_kept_era(struct repl *r)
{
    (void)continue_era(r->sync, 0);
}

/* ---- The handshake ---- */

void repl_sync_link_begin(struct repl *r)
{
    struct repl_sync *s = r->sync;
    bool has_tried;

    s->link = (struct sync_link){0};
    pthread_mutex_lock(&s->lock);
    has_tried = s->is_reconnecting;
    s->is_reconnecting = true;
    pthread_mutex_unlock(&s->lock);
    if (has_tried)
        repl_sync_end_kept_era(r);
}

static struct sync_view view_of(struct repl_sync *s)
{
    struct sync_view view;

    pthread_mutex_lock(&s->lock);
    view = s->view;
    pthread_mutex_unlock(&s->lock);
    return view;
}

static enum err check_announced(struct repl_sync *s, const struct sync_member *announced)
{
    bool is_same;

    pthread_mutex_lock(&s->lock);
    is_same = sync_member_equal(announced, &s->view.self);
    pthread_mutex_unlock(&s->lock);
    return is_same ? OK : err_set(ERR_AGAIN, "this node has taken a new copy id and announces itself again");
}

static enum err send_announcement(struct repl_wire *w, const struct sync_view *view, struct slice *line)
{
    char copy[NUM_TEXT_MAX], promise[NUM_TEXT_MAX];
    struct buf request = {0};
    enum err e;

    WORDS(&request, SLICE_LITERAL("REPLCONF"), SLICE_LITERAL("SYNC"), slice_str(view->self.node),
          slice_of(copy, num_format_u64(copy, view->self.copy)), slice_of(promise, num_format_u64(promise, view->promise)));
    e = repl_wire_ask(w, &request, line);
    buf_free(&request);
    return e;
}

/* The check after a start usually takes one round trip on the bus, and a failed handshake would be repeated only a second later. */
static enum err await_identity(struct repl *r)
{
    enum { POLL_MS = 10, WAIT_MS = 300 };

    for (msec_t waited_ms = 0; repl_identity(r) == IDENTITY_STATUS_CHECKING; waited_ms += POLL_MS) {
        if (waited_ms >= WAIT_MS)
            return err_set(ERR_AGAIN, "this node has just started, and waits for its master to answer on the cluster bus");
        clock_nap_ms(POLL_MS);
    }
    return OK;
}

enum err repl_sync_announce(struct repl_wire *w, const struct repl_peer_history *master)
{
    struct repl_sync *s = w->repl->sync;
    struct sync_view before;
    struct sync_record record;
    struct slice line;
    bool synchronous, is_same_era;

    if (!master->synchronous && !atomic_load(&s->repl->synchronous) && (master->known || !atomic_load(&s->wanted)))
        return OK;
    if (s->pair != NULL)
        TRY(repl_pair_identify(s->pair));
    TRY(await_identity(s->repl));
    before = view_of(s);
    if (before.standing)
        return err_set(ERR_AGAIN, "this node is standing for election");
    TRY(send_announcement(w, &before, &line));
    if (!repl_text_sync_answer(line, &synchronous, &record))
        return err_set(ERR_PROTOCOL, "REPLCONF SYNC: the master answered '%.*s'", (int)(line.size < SHOWN_MAX ? line.size : SHOWN_MAX),
                       (const char *)line.data);
    is_same_era = continue_era(s, synchronous ? record.origin + record.term : 0);
    TRY(offer(w, &record));
    TRY(check_announced(s, &before.self));
    if (!synchronous)
        return OK;
    if (!is_same_era)
        commit_gate_end_term(s->gate); /* PSYNC may cut or replace the log */
    s->link = (struct sync_link){.term = record.term, .origin = record.origin, .announced = before.self};
    memcpy(s->link.master, record.members[0].node, sizeof s->link.master);
    return view_of(s).standby ? repl_users_ask(w) : OK;
}

/* ---- The stream ---- */

static void set_stream_term(struct repl_sync *s, uint64_t term)
{
    pthread_mutex_lock(&s->lock);
    s->stream_term = term;
    if (term != 0)
        s->kept_term = 0;
    s->was_active &= term == 0;
    repl_sync_set_mode(s);
    pthread_mutex_unlock(&s->lock);
}

bool repl_sync_stream_begin(struct repl *r)
{
    set_stream_term(r->sync, r->sync->link.term);
    return r->sync->link.term != 0;
}

void repl_sync_stream_end(struct repl *r)
{
    set_stream_term(r->sync, 0);
}

enum err repl_sync_message(struct repl_wire *w, const struct slice *argv, size_t argc)
{
    struct repl_sync *s = w->repl->sync;
    struct sync_record record;
    int64_t beat;

    if (argc < 3 || !slice_is(argv[0], "replconf"))
        return ERR_NOT_FOUND;
    if (slice_is(argv[1], "record")) {
        if (!sync_record_parse(argv[2], &record) || record.term != s->link.term)
            return err_set(ERR_PROTOCOL, "the master sent a record that is malformed or belongs to another term");
        return offer(w, &record);
    }
    if (!slice_is(argv[1], "commit"))
        return ERR_NOT_FOUND;
    if (argc < 4 || !num_parse_u64(argv[2], &s->link.commit) || !num_parse_i64(argv[3], &beat) || beat < 0 || beat > INT64_MAX / 2)
        return err_set(ERR_PROTOCOL, "the master sent a malformed commit position");
    pthread_mutex_lock(&s->lock);
    if (beat != s->link.beat)
        s->link.beat_read_us = commit_gate_now_us();
    s->link.beat = beat;
    if (s->link.commit != 0 && s->link.term != 0)
        s->commit = (struct sync_commit){s->link.origin + s->link.term, s->link.commit};
    commit_gate_advance(s->gate, s->link.commit, 0);
    pthread_mutex_unlock(&s->lock);
    return OK;
}

enum err repl_sync_settle(struct repl_wire *w, bool *news)
{
    struct repl_sync *s = w->repl->sync;
    struct wal *wal = w->repl->wal;

    if (s->link.term == 0) {
        *news = false;
        return atomic_load(&w->repl->synchronous) ? err_set(ERR_AGAIN, "the shard has become synchronous") : OK;
    }
    TRY(check_announced(s, &s->link.announced));
    if (s->link.commit <= wal_tail(wal)) /* else the master has committed without this replica, which is still catching up */
        TRY(wal_sync_to(wal, wal_tail(wal)));
    *news = s->link.beat != s->link.answered_beat || wal_durable(wal) != s->link.answered_position;
    return OK;
}

/* ---- Leases ---- */

/*
 * The link stays open for a moment. Closing it would make the master drop this member just while it, or the node that it has promised
 * to, collects the other promises. If that election fails, the next announcement tells the master that its term is over.
 */
static enum err fall_silent(struct repl_wire *w)
{
    for (msec_t waited_ms = 0; waited_ms < SYNC_LEASE_MAX_MS && repl_link_wanted(w->repl, w->generation); waited_ms += LOOK_MS)
        clock_nap_ms(LOOK_MS);
    return err_set(ERR_AGAIN, "this node has promised a term that is newer than the master's");
}

/* Under `lock`. */
static void record_lease(struct repl_sync *s, const char *master, msec_t lease_ms)
{
    int64_t end_us = commit_gate_now_us() + lease_ms * 1000;

    if (strcmp(s->lease_to, master) != 0) {
        if (s->lease_end_us > s->other_lease_end_us)
            s->other_lease_end_us = s->lease_end_us;
        snprintf(s->lease_to, sizeof s->lease_to, "%s", master);
    }
    if (end_us > s->lease_end_us)
        s->lease_end_us = end_us;
}

/*
 * A replica that has been working since it read the beat answers with a later time, or its lease could be over before it arrives. The
 * master's clock has surely advanced by nine tenths of what this node's has. An idle replica must not hide that beats are missing.
 */
static bool grant(struct repl_sync *s, bool has_worked, struct sync_grant *out)
{
    bool unfit = atomic_load(&s->repl->settings.no_failover) || store_data_is_damaged(node_store(s->repl->node)), is_current;

    pthread_mutex_lock(&s->lock);
    *out = (struct sync_grant){.beat = s->link.beat, .lease_ms = unfit || s->view.standby ? 0 : atomic_load(&s->lease_ms)};
    if (has_worked && s->link.beat != 0)
        out->beat += (commit_gate_now_us() - s->link.beat_read_us) / 10 * 9;
    is_current = s->view.promise <= s->link.term;
    if (is_current)
        record_lease(s, s->link.master, out->lease_ms);
    pthread_mutex_unlock(&s->lock);
    return is_current;
}

enum err repl_sync_grant(struct repl_wire *w, lsn_t durable, bool is_busy, struct sync_grant *out)
{
    struct repl_sync *s = w->repl->sync;
    bool has_worked = is_busy || s->link.beat != s->link.answered_beat || durable != s->link.answered_position;

    s->link.answered_beat = s->link.beat;
    s->link.answered_position = durable;
    return grant(s, has_worked, out) ? OK : fall_silent(w);
}

bool repl_sync_renew(struct repl *r, struct sync_grant *out)
{
    return grant(r->sync, true, out);
}

/* Under `lock`. */
static msec_t lease_left_ms(const struct repl_sync *s, int64_t now_us)
{
    int64_t end_us = s->lease_end_us > s->other_lease_end_us ? s->lease_end_us : s->other_lease_end_us;

    return end_us > now_us ? (end_us - now_us) / 1000 + 1 : 0;
}

void repl_sync_report(struct repl *r, struct cluster_replication *out)
{
    static thread_local char holder[SYNC_ID_SIZE + 1]; /* the report borrows it */
    struct repl_sync *s = r->sync;
    int64_t now_us = commit_gate_now_us();

    pthread_mutex_lock(&s->lock);
    out->promise = s->view.promise;
    out->commit = s->commit;
    out->lease_ms = lease_left_ms(s, now_us);
    memcpy(holder, s->lease_to, sizeof holder);
    out->lease_to = out->lease_ms > 0 && s->other_lease_end_us <= now_us ? holder : NULL;
    pthread_mutex_unlock(&s->lock);
}

void repl_sync_outwait_leases(struct repl *r)
{
    struct repl_sync *s = r->sync;
    msec_t left_ms;

    pthread_mutex_lock(&s->lock);
    left_ms = lease_left_ms(s, commit_gate_now_us());
    pthread_mutex_unlock(&s->lock);
    clock_nap_ms(left_ms);
}
