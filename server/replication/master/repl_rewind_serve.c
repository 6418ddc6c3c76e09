/*
 * repl_rewind_serve.c - the master's side of a rewind: from a view at one position, it sends the keys that the replica has named, its own
 * effects on all other keys since the branch point, and the number of keys in each slot.
 *
 * (1) Everything that could make a rewind impossible is checked before the answer to PSYNC. So the replica can get a full sync on the
 *     same connection instead.
 * (2) An effect is sent only if the replica can redo it alone. A RENAME needs its source, so its two keys are sent whole if either is.
 *     Local effects share a position and the counts of their slot, so their keys are sent whole too. So are the keys of a MOVE.
 * (3) The log is held from the branch point until the replica is online or gone.
 */
#include <stdlib.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/log.h"
#include "engine/set/copy/graft.h"
#include "engine/set/copy/view.h"
#include "engine/store/store.h"
#include "server/client/clients.h"
#include "server/conf/config.h"
#include "server/replication/master/master_priv.h"
#include "server/replication/state/repl_copy_state.h"
#include "server/replication/state/repl_holdings.h"
#include "server/replication/state/repl_slot_marks.h"
#include "server/replication/state/repl_tail_sum.h"
#include "server/replication/state/rewind_log.h"
#include "server/replication/sync/repl_sync_hooks.h"
#include "server/replication/wire/rewind_keys.h"
#include "server/replication/wire/rewind_message.h"
#include "server/run/call.h"
#include "server/run/replay.h"

enum {
    JOBS_MAX = 16, /* for each audience */
    CHUNK_BYTES = 256 << 10,
    KEEPALIVE_MS = 250,
    LOOK_EFFECTS = 1024, /* between two looks at the clock and the connection */
    LINGER_MS = 10,
    RENAME_ROUNDS_MAX = 16,
};

struct rewind_request {
    char replid[HISTORY_ID_BYTES + 1];
    lsn_t branch;
    struct repl_tail tail;
    uint64_t format, announced; /* the replica's newest store format; the number of keys that it will name */
    struct rewind_keys keys;
};

struct job {
    /* Under list.lock */
    struct background thread;
    /* The thread's */
    struct repl *repl;
    struct replica *replica; /* in_copy: it stays */
    struct rewind_request *request;
    struct graft_reader *reader;
    const struct set_view *view; /* the reader's */
    lsn_t lsn;
    bool renames_kept; /* the last round has met a RENAME whose keys are not sent whole */
    bool announced;
    uint64_t visited, effects;
    struct buf out;
    msec_t sent_ms;
};

struct rewind_jobs { /* under list.lock */
    struct job jobs[AUDIENCES * JOBS_MAX];
    bool stopped;
};

/* ---- The request ---- */

void repl_rewind_request_free(struct rewind_request *request)
{
    if (request == NULL)
        return;
    rewind_keys_fini(&request->keys);
    free(request);
}

static enum err request_begin(struct repl *r, struct replica *p, const struct rewind_message *m)
{
    const int64_t keys_max = config_int(node_config(r->node), "repl-rewind-max-keys");
    struct rewind_request *request;

    if (keys_max == 0 || m->ask.keys > (uint64_t)keys_max)
        return err_set(ERR_TOO_BIG, "repl-rewind-max-keys is %lld", (long long)keys_max);
    request = xcalloc(1, sizeof *request);
    *request = (struct rewind_request){
        .branch = m->ask.branch, .tail = {m->ask.tail_from, m->ask.tail_sum}, .format = m->ask.format, .announced = m->ask.keys};
    memcpy(request->replid, m->name.data, HISTORY_ID_BYTES);
    rewind_keys_init(&request->keys, (size_t)keys_max);
    p->rewind = request;
    return OK;
}

static enum err request_add(struct repl *r, struct replica *p, struct slice bytes)
{
    while (bytes.size > 0) {
        struct rewind_message m;
        size_t used;
        enum err e = rewind_message_parse(bytes, &m, &used);

        TRY(e == ERR_AGAIN ? err_set(ERR_CORRUPT, "a message is incomplete") : e);
        if (m.kind != (p->rewind == NULL ? REWIND_ASK : REWIND_NAME))
            return err_set(ERR_CORRUPT, "the messages are out of order");
        TRY(m.kind == REWIND_ASK ? request_begin(r, p, &m) : rewind_keys_add(&p->rewind->keys, m.db, m.name));
        bytes = slice_of(bytes.data + used, bytes.size - used);
    }
    return OK;
}

enum err repl_rewind_option(struct repl *r, struct call *c, struct replica *p, struct slice value)
{
    if (p->listed) /* only this connection's worker sets it */
        return reply_error(c, "ERR Cannot rewind: the request must come before PSYNC");
    if (request_add(r, p, value) == OK)
        return OK;
    repl_rewind_request_free(p->rewind);
    p->rewind = NULL;
    return reply_error(c, "ERR Cannot rewind: %s", err_text());
}

/* ---- Sending ---- */

static enum err check_connection(struct job *j)
{
    if (!client_is_open(j->replica->client) || repl_is_stopping(j->repl))
        return err_set(ERR_CLOSED, "the replica has disconnected, or replication was stopped");
    return OK;
}

static enum err push(struct job *j)
{
    for (size_t at = 0, size; at < j->out.size; at += size) {
        size = j->out.size - at < CHUNK_BYTES ? j->out.size - at : CHUNK_BYTES;
        repl_wait_for_room(j->repl, j->replica->client);
        TRY(check_connection(j));
        client_push(j->replica->client, slice_of(j->out.data + at, size));
        atomic_fetch_add_explicit(&j->repl->master->output_bytes, size, memory_order_relaxed);
    }
    buf_reset(&j->out);
    j->sent_ms = clock_steady_ms();
    return OK;
}

static enum err put(struct job *j, const struct rewind_message *m)
{
    if (m->name.size + m->value.size > REWIND_PAYLOAD_BYTES_MAX)
        return err_set(ERR_TOO_BIG, "an element is larger than %d bytes", REWIND_PAYLOAD_BYTES_MAX);
    rewind_message_append(&j->out, m);
    return j->out.size >= CHUNK_BYTES ? push(j) : OK;
}

/* For work that may send little for a long time. Before the answer to PSYNC, the feed sends newlines. */
static enum err keep_alive(struct job *j)
{
    if (!j->announced || clock_steady_ms() - j->sent_ms < KEEPALIVE_MS)
        return check_connection(j);
    TRY(put(j, &(struct rewind_message){.kind = REWIND_WAIT}));
    return push(j);
}

static enum err effect_visited(struct job *j)
{
    return ++j->visited % LOOK_EFFECTS == 0 ? keep_alive(j) : OK;
}

/* ---- The plan ---- */

static bool is_sent_whole(const struct job *j, const struct rewind_effect *found)
{
    for (size_t i = 0; i < found->key_count; i++)
        if (rewind_keys_has(&j->request->keys, found->effect.db, found->keys[i]))
            return true;
    return false;
}

/* Rule (2). */
static enum err plan_effect(void *context, const struct rewind_effect *found)
{
    struct job *j = context;
    const bool renames = found->key_count > 1;

    if (found->effect.text.size > REWIND_PAYLOAD_BYTES_MAX || found->effect.local || replay_is_move(&found->effect) ||
        (renames && is_sent_whole(j, found))) {
        for (size_t i = 0; i < found->key_count; i++)
            TRY(rewind_keys_add(&j->request->keys, found->effect.db, found->keys[i]));
    } else {
        j->renames_kept |= renames;
    }
    return effect_visited(j);
}

/* A key that a round adds may belong to an earlier RENAME, so rounds follow each other until none adds a key. */
static enum err plan_keys(struct job *j)
{
    for (unsigned round = 0; round < RENAME_ROUNDS_MAX; round++) {
        const size_t before = j->request->keys.count;

        j->renames_kept = false;
        TRY(rewind_log_walk(j->repl->node, j->request->branch, j->lsn, plan_effect, j));
        if (!j->renames_kept || j->request->keys.count == before)
            return OK;
    }
    return err_set(ERR_INVALID, "too many renames depend on each other");
}

static enum err check_history(struct job *j, struct history *h)
{
    const struct rewind_request *request = j->request;

    wal_history(j->repl->wal, h);
    if (!history_holds(h, request->replid, request->branch, j->lsn))
        return err_set(ERR_INVALID, "the branch point is not in this node's history");
    if (repl_tail_differs(j->repl->wal, request->branch, &request->tail))
        return err_set(ERR_INVALID, "the logs differ before the branch point");
    return OK;
}

/* Rule (1). */
static enum err plan(struct job *j, struct history *h)
{
    struct repl *r = j->repl;

    if (j->request->keys.count != j->request->announced)
        return err_set(ERR_INVALID, "the request is incomplete");
    TRY(repl_rewind_check_data(r));
    TRY(graft_reader_open(node_set(r->node), &j->reader));
    j->view = graft_reader_view(j->reader);
    j->lsn = set_view_lsn(j->view);
    if (store_format_of_values(node_store(r->node)) > j->request->format)
        return err_set(ERR_INVALID, "the replica cannot read this node's format");
    TRY(check_history(j, h));
    TRY(repl_sync_await_snapshot(r, j->replica, j->lsn));
    return plan_keys(j);
}

/* ---- The rewind ---- */

static enum err send_begin(struct job *j, const struct history *h)
{
    struct repl *r = j->repl;
    struct replica *p = j->replica;
    const int selected = repl_selected_at(r, j->lsn);

    repl_repeat_marks(r);
    pthread_mutex_lock(&r->list.lock); /* no more newlines from here on */
    p->state = REPLICA_COPIES;
    p->from = p->sent = j->lsn;
    repl_hold_begin(r, p);
    pthread_mutex_unlock(&r->list.lock);
    j->announced = true;
    buf_append_format(&j->out, "+FULLRESYNC %s %llu\r\n", h->replid, (unsigned long long)j->lsn);
    if (p->capa_holdings)
        repl_holdings_describe(r, j->lsn, &j->out);
    if (p->capa_slot_marks)
        repl_marks_describe(r, j->lsn, &j->out);
    buf_append_str(&j->out, REWIND_LINE "\r\n");
    TRY(put(j, &(struct rewind_message){.kind = REWIND_BEGIN,
                                        .begin = {.branch = j->request->branch,
                                                  .format = store_format_of_values(node_store(r->node)),
                                                  .selected = selected >= 0 ? (uint64_t)selected + 1 : 0}}));
    return push(j); /* the replica links its files meanwhile */
}

static enum err send_key(struct job *j, unsigned db, struct slice name)
{
    struct graft_row row;
    struct slice record;
    enum err e;

    TRY(graft_read_key(j->reader, db, name, &record));
    TRY(put(j, &(struct rewind_message){.kind = REWIND_KEY, .db = db, .name = name, .value = record}));
    while ((e = graft_read_row(j->reader, &row)) == OK)
        TRY(put(j, &(struct rewind_message){.kind = REWIND_ROW, .db = db, .row_kind = row.kind, .name = row.name, .value = row.value}));
    return e == ERR_NOT_FOUND ? keep_alive(j) : e;
}

static enum err send_keys(struct job *j)
{
    struct slice name;
    unsigned db;

    for (size_t at = 0; rewind_keys_next(&j->request->keys, &at, &db, &name);)
        TRY(send_key(j, db, name));
    return OK;
}

static enum err send_effect(void *context, const struct rewind_effect *found)
{
    const struct recovery_effect *effect = &found->effect;
    struct job *j = context;

    if (!is_sent_whole(j, found)) {
        j->effects++;
        TRY(put(j, &(struct rewind_message){.kind = REWIND_EFFECT,
                                            .db = effect->db,
                                            .value = effect->text,
                                            .effect = {.lsn = effect->lsn,
                                                       .time_ms = (uint64_t)effect->time_ms,
                                                       .slot = effect->slot,
                                                       .keys = effect->keys,
                                                       .expires = effect->expires}}));
    }
    return effect_visited(j);
}

static enum err send_counts(struct job *j, uint64_t *total)
{
    struct buf slots = {0};
    enum err e = OK;

    for (unsigned db = 0; db < set_view_databases(j->view) && e == OK; db++) {
        uint64_t keys, expires;

        if (!set_view_size(j->view, db, &keys, &expires))
            continue;
        buf_clear(&slots);
        for (unsigned slot = 0; slot < SLOTS; slot++)
            if (set_view_slot_keys(j->view, db, (slot_t)slot) > 0)
                rewind_count_append(&slots, (slot_t)slot, (uint32_t)set_view_slot_keys(j->view, db, (slot_t)slot));
        e = put(j, &(struct rewind_message){.kind = REWIND_COUNTS, .db = db, .expires = expires, .value = buf_slice(&slots)});
        *total += keys;
    }
    buf_free(&slots);
    return e;
}

static enum err send_all(struct job *j, const struct history *h)
{
    struct repl *r = j->repl;
    uint64_t total = 0;

    TRY(send_begin(j, h));
    TRY(send_keys(j));
    TRY(rewind_log_walk(r->node, j->request->branch, j->lsn, send_effect, j));
    TRY(send_counts(j, &total));
    TRY(push(j));
    pthread_mutex_lock(&r->list.lock);
    j->replica->wants_ack = true; /* the stream begins with the first ACK */
    j->replica->acked_ms = clock_steady_ms();
    pthread_mutex_unlock(&r->list.lock);
    TRY(put(j, &(struct rewind_message){.kind = REWIND_END, .keys = total}));
    return push(j);
}

/* Rule (3). */
static void linger(struct job *j)
{
    for (bool online = false; !online && check_connection(j) == OK;) {
        clock_nap_ms(LINGER_MS);
        pthread_mutex_lock(&j->repl->list.lock);
        online = j->replica->state == REPLICA_ONLINE;
        pthread_mutex_unlock(&j->repl->list.lock);
    }
}

/* ---- Threads ---- */

/* Under list.lock: the threads that send full syncs may take the replica. */
static void refuse(struct repl *r, struct replica *p, const char *reason)
{
    log_event(LOG_NOTICE, "rewind_refused address=%s reason=\"%s\"", client_address(p->client), reason);
    atomic_fetch_add(&r->master->sync_full, 1);
    p->in_copy = false;
    repl_copy_wake(r);
}

static void job_run(void *context)
{
    struct job *j = context;
    struct repl *r = j->repl;
    struct replica *p = j->replica;
    int hold = wal_hold(r->wal, j->request->branch);
    struct history h;
    enum err e = plan(j, &h);

    if (e == OK)
        e = send_all(j, &h);
    if (e == OK) {
        log_event(LOG_NOTICE, "rewind_sent address=%s from=%llu to=%llu keys=%zu effects=%llu", client_address(p->client),
                  (unsigned long long)j->request->branch, (unsigned long long)j->lsn, j->request->keys.count,
                  (unsigned long long)j->effects);
    } else if (j->announced || e == ERR_CLOSED) {
        log_event(LOG_WARNING, "rewind_failed address=%s error=\"%s\"", client_address(p->client), err_text());
        client_close(p->client);
    }
    graft_reader_close(j->reader);
    repl_rewind_request_free(j->request);
    buf_free(&j->out);
    if (e == OK)
        linger(j);
    if (hold >= 0)
        wal_hold_drop(r->wal, hold);
    pthread_mutex_lock(&r->list.lock);
    if (j->announced || e == ERR_CLOSED)
        p->in_copy = false;
    else
        refuse(r, p, err_text());
    pthread_mutex_unlock(&r->list.lock);
    background_wake(r->list.feed_thread);
}

/* Under list.lock, which a thread that is done no longer needs. */
static struct job *free_job(struct rewind_jobs *all, const struct replica *p)
{
    for (size_t i = 0; i < JOBS_MAX && !all->stopped; i++) {
        struct job *j = &all->jobs[p->standby ? JOBS_MAX + i : i];

        if (background_is_running(&j->thread))
            continue;
        background_stop(&j->thread);
        return j;
    }
    return NULL;
}

void repl_rewind_serve(struct repl *r, struct replica *p)
{
    struct job *j;

    pthread_mutex_lock(&r->list.lock);
    j = free_job(r->master->rewind_jobs, p);
    if (j != NULL)
        *j = (struct job){.repl = r, .replica = p, .request = p->rewind};
    if (j == NULL || background_start(&j->thread, "repl-rewind", job_run, j) != OK) {
        repl_rewind_request_free(p->rewind);
        refuse(r, p, "too many rewinds are running");
    }
    p->rewind = NULL;
    pthread_mutex_unlock(&r->list.lock);
}

void repl_rewind_serve_open(struct repl *r)
{
    r->master->rewind_jobs = xcalloc(1, sizeof *r->master->rewind_jobs);
}

void repl_rewind_serve_stop(struct repl *r)
{
    struct rewind_jobs *all = r->master->rewind_jobs;

    pthread_mutex_lock(&r->list.lock);
    all->stopped = true;
    pthread_mutex_unlock(&r->list.lock);
    for (size_t i = 0; i < AUDIENCES * JOBS_MAX; i++)
        background_stop(&all->jobs[i].thread);
}

void repl_rewind_serve_close(struct repl *r)
{
    free(r->master->rewind_jobs);
}
