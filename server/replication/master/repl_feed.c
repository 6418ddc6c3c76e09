/*
 * repl_feed.c - the log to the replicas: a thread for each audience reads what is written and pushes it to those that are online.
 *
 * (1) A replica gets the bytes of the stream from where it is, each byte once, in order; local effects stay here.
 * (2) Only what the kernel has is sent, so that kill -9 never leaves a replica ahead of its primary.
 * (3) A replica that reads slowly holds at most REPL_FEED_PENDING_MAX of memory: the rest waits in the log. One that
 *     falls behind the log's beginning is closed, and comes again for a whole copy.
 * (4) Everybody wakes the thread of the local audience, which passes that on. Each thread frees the replicas of its audience.
 */
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/words.h"
#include "persistence/wal_reader.h"
#include "server/client/clients.h"
#include "server/replication/master/idle_notice.h"
#include "server/replication/master/master_priv.h"
#include "server/replication/state/repl_archived.h"
#include "server/replication/state/repl_backup_times.h"
#include "server/replication/state/repl_region.h"
#include "server/replication/sync/repl_sync_hooks.h"

enum { REPLICAS_MAX = 1024, PRESSED_MS = 2, IDLE_MS = 100, KEEPALIVE_MS = 1000, HEARD_MS = 2500 };
enum { STANDBY_GATHER_MS = 5 }; /* nobody waits for a standby node, so it gets fewer and larger packets */

static void on_written(void *context)
{
    struct repl *r = context;

    if (atomic_load_explicit(&r->list.listed, memory_order_relaxed) > 0)
        background_wake(r->list.feed_thread);
}

/* ---- One replica ---- */

/* False: the replica cannot go on. */
static bool reader_ready(struct repl *r, struct replica *p)
{
    if (p->reader != NULL)
        return true;
    p->sent = p->from;
    p->unsent = (struct slice){0};
    if (wal_reader_open(r->wal, p->from, &p->reader) == OK)
        return true;
    log_event(LOG_WARNING, "replica_behind address=%s offset=%llu error=\"%s\"", client_address(p->client),
              (unsigned long long)p->from, err_text());
    return false;
}

static void add_message(struct buf *chunk, struct slice name, int64_t value)
{
    words_head(chunk, 3);
    words_add(chunk, SLICE_LITERAL("REPLCONF"));
    words_add(chunk, name);
    words_add_number(chunk, value);
}

/* Fills the chunk from the log. A frame may be far larger than a chunk. */
static enum err chunk_fill(struct replica *p, lsn_t limit, struct buf *chunk)
{
    const bool is_continued = p->unsent.size > 0;

    while (chunk->size < REPL_FEED_CHUNK) {
        size_t size;

        if (p->unsent.size == 0) {
            struct frame f;
            size_t skip;

            if (p->sent >= limit)
                return ERR_NOT_FOUND;
            TRY(wal_reader_next(p->reader, &f));
            skip = (size_t)(p->sent > f.head.start ? p->sent - f.head.start : 0);
            p->unsent = slice_of(f.text.data + skip, f.text.size - skip);
            p->sent = f.end;
            if (p->hears_log_time && f.head.time_ms != p->sent_time_ms)
                add_message(chunk, SLICE_LITERAL(REPL_LOG_TIME), f.head.time_ms);
            p->sent_time_ms = f.head.time_ms;
        }
        size = p->unsent.size < REPL_FEED_CHUNK ? p->unsent.size : REPL_FEED_CHUNK;
        buf_append(chunk, p->unsent.data, size);
        p->unsent = slice_of(p->unsent.data + size, p->unsent.size - size);
        if (is_continued && p->unsent.size == 0) /* otherwise a series of large frames would leave no place for messages */
            break;
    }
    return OK;
}

/*
 * Between two frames, at the start of the stream and before a long stretch of it. The replica learns how far behind it is. A synchronous
 * one also gets a beat, without which it could not grant a lease during a large first frame.
 */
static void add_messages_before(struct repl *r, struct replica *p, struct buf *chunk)
{
    const lsn_t end = wal_written(r->wal);

    if (p->has_begun && (end == p->told_log_end || end < p->sent + REPL_FEED_CHUNK))
        return;
    p->has_begun = true;
    p->told_log_end = end;
    if (p->sync.term != 0)
        (void)repl_sync_feed(r, p, chunk);
    if (p->hears_log_end)
        add_message(chunk, SLICE_LITERAL(REPL_LOG_END), (int64_t)end);
}

static void add_log_needed(struct repl *r, struct replica *p, struct buf *chunk)
{
    const lsn_t needed = repl_region_log_needed(r);

    if (needed != p->told_log_needed)
        add_message(chunk, SLICE_LITERAL(REPL_LOG_NEEDED), (int64_t)needed);
    p->told_log_needed = needed;
}

static void add_archived(struct repl *r, struct replica *p, struct buf *chunk)
{
    const int archived = repl_archived(r);

    if (archived != p->told_archived)
        add_message(chunk, SLICE_LITERAL(REPL_ARCHIVED), archived);
    p->told_archived = archived;
}

/*
 * Tells a replica that has the whole log that it still does. If it is promoted, a restore can then rely on it until that time
 * (replica/last_writes.h). A replica passes its master's time on.
 */
static void add_idle_time(struct repl *r, struct replica *p, struct buf *chunk)
{
    msec_t time_ms;

    if (!atomic_load(&r->settings.archives) || !p->hears_log_time || !replica_relies_on_stream(r, p))
        return;
    time_ms = node_is_replica(r->node) ? wal_origin_time(r->wal) : clock_ms(CLOCK_REALTIME);
    if (time_ms - p->sent_time_ms < IDLE_MS / 2 || p->sent < wal_tail(r->wal))
        return;
    add_message(chunk, SLICE_LITERAL(REPL_LOG_TIME), time_ms);
    p->sent_time_ms = time_ms;
}

/* Sends what there is, as far as the replica takes it. Returns the milliseconds after which it needs another look. */
static int feed(struct repl *r, struct replica *p, struct buf *chunk)
{
    enum err e = OK;
    int rest_ms = IDLE_MS;
    msec_t notice_ms = IDLE_MS;

    while (client_output_bytes(p->client) < REPL_FEED_PENDING_MAX && e == OK) {
        buf_clear(chunk);
        if (p->unsent.size == 0)
            add_messages_before(r, p, chunk);
        if (p->unsent.size == 0 && p->hears_log_needed)
            add_log_needed(r, p, chunk);
        if (p->unsent.size == 0 && p->hears_archived)
            add_archived(r, p, chunk);
        e = chunk_fill(p, repl_sync_feed_limit(r, p), chunk);
        if (p->sync.term != 0 && p->unsent.size == 0 && (e == OK || e == ERR_NOT_FOUND))
            rest_ms = repl_sync_feed(r, p, chunk);
        if (e == ERR_NOT_FOUND)
            add_idle_time(r, p, chunk);
        if (p->unsent.size == 0 && (e == OK || e == ERR_NOT_FOUND))
            notice_ms = idle_notice_review(r->master->idle_notices, p, chunk);
        if (chunk->size > 0) {
            client_push(p->client, buf_slice(chunk));
            idle_notice_count(p, chunk->size);
            atomic_fetch_add_explicit(&r->master->output_bytes, chunk->size, memory_order_relaxed);
        }
    }
    if (e == OK)
        return PRESSED_MS;
    if (e != ERR_NOT_FOUND) {
        log_event(LOG_WARNING, "replica_feed_failed address=%s error=\"%s\"", client_address(p->client), err_text());
        client_close(p->client);
        wal_reader_close(p->reader);
        p->reader = NULL;
        p->from = UINT64_MAX; /* nothing more for it */
    }
    return notice_ms < rest_ms ? (int)notice_ms : rest_ms;
}

static void replica_free(struct repl *r, struct replica *p)
{
    idle_notice_end(r->master->idle_notices, p);
    wal_reader_close(p->reader);
    client_unref(p->client);
    free(p);
}

static bool is_local(const struct audience *a)
{
    return a == &a->repl->master->audiences[AUDIENCE_LOCAL];
}

/* Takes those that have gone off the list; the others that are online into `online`. */
static size_t collect(struct audience *a, struct replica **online)
{
    struct repl *r = a->repl;
    struct replica **at = &r->list.replicas, *gone = NULL;
    size_t count = 0;

    pthread_mutex_lock(&r->list.lock);
    r->list.feed_rounds += is_local(a);
    while (*at != NULL) {
        struct replica *p = *at;

        if (audience_of(r, p) != a) {
            if (p->standby)
                background_wake(&audience_of(r, p)->feed_thread);
            at = &p->next;
            continue;
        }
        if (p->gone && !p->in_copy) {
            *at = p->next;
            p->next = gone;
            gone = p;
            atomic_fetch_sub(&r->list.listed, 1);
            continue;
        }
        if (!p->gone && p->state == REPLICA_ONLINE && count < REPLICAS_MAX)
            online[count++] = p;
        at = &p->next;
    }
    pthread_mutex_unlock(&r->list.lock);
    while (gone != NULL) {
        struct replica *next = gone->next;

        log_event(LOG_NOTICE, "replica_gone address=%s offset=%llu", client_address(gone->client),
                  (unsigned long long)gone->acked);
        replica_free(r, gone);
        gone = next;
    }
    return count;
}

/* ---- The thread ---- */

void repl_feed_run(void *audience)
{
    struct audience *a = audience;
    struct repl *r = a->repl;
    struct replica **online = xcalloc(REPLICAS_MAX, sizeof *online);
    struct buf chunk = {0};

    while (!repl_is_stopping(r)) {
        size_t count;
        int rest_ms = IDLE_MS;

        if (is_local(a) && atomic_exchange(&r->master->getack_wanted, false))
            repl_mark(r, REPL_GETACK);
        count = collect(a, online);

        for (size_t i = 0; i < count; i++) {
            struct replica *p = online[i];

            if (p->from == UINT64_MAX)
                continue;
            if (reader_ready(r, p)) {
                int ms = feed(r, p, &chunk);

                rest_ms = ms < rest_ms ? ms : rest_ms;
            } else {
                client_close(p->client);
                p->from = UINT64_MAX;
            }
        }
        (void)background_wait(&a->feed_thread, atomic_load(&r->list.listed) > 0 ? rest_ms : REPL_REST_MS);
        if (!is_local(a))
            clock_nap_ms(STANDBY_GATHER_MS);
    }
    buf_free(&chunk);
    free(online);
}

void repl_feed_start(struct repl *r)
{
    wal_on_written(r->wal, on_written, r);
}

void repl_feed_stop(struct repl *r)
{
    for (int i = 0; i < AUDIENCES; i++)
        background_stop(&r->master->audiences[i].feed_thread);
    wal_on_written(r->wal, NULL, NULL);
}

/* Sessions have ended. */
void repl_feed_close(struct repl *r)
{
    for (struct replica *p = r->list.replicas, *next; p != NULL; p = next) {
        next = p->next;
        replica_free(r, p);
    }
    r->list.replicas = NULL;
}

/* ---- What the primary adds to the stream ---- */

void repl_mark(struct repl *r, struct slice text)
{
    pthread_mutex_lock(&r->role.lock);
    if (atomic_load(&r->list.listed) > 0 && repl_may_mark(r)) {
        (void)repl_append_mark(r, text);
        if (wal_write(r->wal) != OK)
            log_event(LOG_WARNING, "replica_ping_failed error=\"%s\"", err_text());
    }
    pthread_mutex_unlock(&r->role.lock);
}

bool repl_takes_messages(struct repl *r)
{
    return atomic_load_explicit(&r->list.listed, memory_order_relaxed) > 0;
}

void repl_publish(struct repl *r, const struct slice *words, size_t count)
{
    struct buf text = {0};

    if (!repl_takes_messages(r))
        return;
    words_append(&text, words, count);
    pthread_mutex_lock(&r->role.publish_lock);
    if (repl_may_mark(r))
        (void)repl_append_mark(r, buf_slice(&text));
    pthread_mutex_unlock(&r->role.publish_lock);
    buf_free(&text);
}

/* A replica is good if the lag that INFO tells, in whole seconds, is at most min-replicas-max-lag. */
void repl_count_good(struct repl *r, msec_t now_ms)
{
    size_t good = 0;

    for (const struct replica *p = r->list.replicas; p != NULL; p = p->next)
        good += replica_counts(p) && p->state == REPLICA_ONLINE && now_ms - p->acked_ms < atomic_load(&r->settings.max_lag_ms) + 1000;
    atomic_store(&r->list.good, good);
}

/* Under list.lock: closes who is silent for too long; keeps those that wait for a copy from giving up. */
static void look_after(struct repl *r, msec_t now_ms, bool keepalive)
{
    for (struct replica *p = r->list.replicas; p != NULL; p = p->next) {
        if (p->gone)
            continue;
        if (p->state == REPLICA_ONLINE && !p->no_acks && now_ms - p->acked_ms > atomic_load(&r->settings.timeout_ms)) {
            log_event(LOG_WARNING, "replica_silent address=%s", client_address(p->client));
            client_close(p->client);
        }
        if (p->state == REPLICA_WAITS && keepalive)
            client_push(p->client, SLICE_LITERAL("\n"));
    }
}

/*
 * Under list.lock. Whether a PING may get anywhere. It is a part of the stream: those that a primary which was cut off or
 * stopped says to nobody would put its log beyond where its successor began, and it could only come back by a whole copy.
 */
static bool somebody_hears(const struct repl *r, msec_t now_ms)
{
    for (const struct replica *p = r->list.replicas; p != NULL; p = p->next)
        if (!p->gone && (p->state != REPLICA_ONLINE || p->no_acks || now_ms - p->acked_ms <= HEARD_MS))
            return true;
    return false;
}

void repl_feed_tick(struct repl *r, msec_t now_ms)
{
    msec_t period_ms = atomic_load(&r->settings.ping_ms);
    bool ping = false;

    pthread_mutex_lock(&r->list.lock);
    repl_hold_update(r);
    repl_standby_tick(r, now_ms);
    repl_count_good(r, now_ms);
    pthread_mutex_unlock(&r->list.lock);
    if (atomic_load(&r->list.listed) == 0 || r->master->pinged_ms == 0) {
        r->master->pinged_ms = now_ms; /* the period begins with the first replica, which may arrive before the first tick */
        return;
    }
    pthread_mutex_lock(&r->list.lock);
    look_after(r, now_ms, now_ms / KEEPALIVE_MS != r->master->kept_alive_ms / KEEPALIVE_MS);
    r->master->kept_alive_ms = now_ms;
    if (now_ms - r->master->pinged_ms >= period_ms) {
        ping = somebody_hears(r, now_ms);
        r->master->pinged_ms = ping || period_ms < KEEPALIVE_MS ? now_ms : now_ms - period_ms + KEEPALIVE_MS; /* or: in a second */
    }
    pthread_mutex_unlock(&r->list.lock);
    if (!ping)
        return;
    repl_backup_times_repeat(r); /* for replicas of replicas, and after a pause of the writes */
    repl_mark(r, SLICE_LITERAL("*1\r\n$4\r\nPING\r\n"));
}
