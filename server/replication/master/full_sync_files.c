/*
 * full_sync_files.c - a whole copy by files, sent: a checkpoint's files in frames, while writes go on.
 *
 * One thread gives waiting replicas their turn, repl-copies-max of each audience, the longest waiting first; each copy has a thread.
 * Who waits hears a newline every second (repl_feed.c), as of a primary that prepares.
 *
 *   WAITS --turn--> held_get --> COPIES: "+FULLRESYNC", "$FILES:id", MANIFEST, CHUNK ..., LIBRARIES ..., END --first ACK--> ONLINE
 *
 * (1) The checkpoint, and with it the log from its position, is held until the replica is online or gone.
 * (2) Nobody gets more than REPL_COPY_PENDING_MAX ahead of its socket; a copy that is not taken for repl-timeout ends.
 * (3) A copy counts against repl-copies-max until its last byte is on its way; what the replica does then costs nothing here.
 * (4) A disk that fills up ends the copies: what they hold is then in the way.
 * (5) The checksums of each file are verified before it is sent, so that no replica inherits a damaged one.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "engine/store/damage.h"
#include "engine/store/store.h"
#include "server/client/clients.h"
#include "server/replication/master/full_sync_checkpoint.h"
#include "server/replication/master/master_priv.h"
#include "server/replication/state/repl_holdings.h"
#include "server/replication/state/repl_slot_marks.h"
#include "server/replication/sync/repl_sync_hooks.h"
#include "server/script/library.h"

enum { CHUNK_BYTES = 512 << 10, TURN_MS = 100, REFUSED_MS = 1000, LINGER_MS = 10 };

struct job {
    struct job *next;
    struct repl *repl;
    struct replica *replica; /* in_copy: it stays */
    struct held *held;
    struct background thread;
    bool sending;            /* under list.lock: counts against the most */
};

/* ---- One copy ---- */

static enum err fit_to_go_on(struct job *j)
{
    struct repl *r = j->repl;

    if (repl_is_stopping(r) || !client_is_open(j->replica->client))
        return err_set(ERR_CLOSED, "the replica has disconnected");
    if (wal_space_low(r->wal))
        return err_set(ERR_NO_SPACE, "the disk has less than disk-free-min left");
    return OK;
}

static enum err send_frame(struct job *j, struct buf *bytes, const struct copy_frame *f)
{
    struct repl *r = j->repl;

    repl_wait_for_room(r, j->replica->client);
    TRY(fit_to_go_on(j));
    buf_clear(bytes);
    copy_frame_append(bytes, f);
    client_push(j->replica->client, buf_slice(bytes));
    atomic_fetch_add_explicit(&r->master->output_bytes, bytes->size, memory_order_relaxed);
    return OK;
}

static bool is_wanted(void *job, uint64_t bytes)
{
    (void)bytes;
    return fit_to_go_on(job) == OK;
}

static enum err verify_file(struct job *j, uint32_t number, const char *path)
{
    const struct store_check check = {.number = j->held->file_names[number], .link = path, .pace = is_wanted, .context = j};
    enum err e = store_check_file(node_store(j->repl->node), &check);

    if (e == ERR_CORRUPT)
        atomic_store(&j->held->withdrawn, true);
    return e;
}

static enum err send_file(struct job *j, uint32_t number, uint64_t from, struct buf *bytes)
{
    uint8_t *chunk = xmalloc(CHUNK_BYTES);
    char path[STORE_PATH_BYTES];
    enum err e = OK;
    int file;

    store_files_path(path, j->held->dir, number);
    file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0)
        e = err_set(ERR_IO, "%s: %s", path, strerror(errno));
    else
        e = verify_file(j, number, path);
    while (e == OK && from < j->held->file_bytes[number]) {
        ssize_t n = pread(file, chunk, CHUNK_BYTES, (off_t)from);

        if (n <= 0)
            e = err_set(ERR_IO, "%s: %s", path, n < 0 ? strerror(errno) : "shorter than it was");
        else
            e = send_frame(j, bytes, &(struct copy_frame){.kind = COPY_CHUNK, .file = number, .offset = from,
                                                          .payload = slice_of(chunk, (size_t)n)});
        if (e == OK)
            from += (uint64_t)n;
    }
    if (file >= 0)
        close(file);
    free(chunk);
    return e;
}

static enum err send_libraries(struct job *j, struct buf *bytes)
{
    const struct buf *all = &j->held->libraries;

    for (size_t at = 0; at < all->size; at += CHUNK_BYTES) {
        struct slice piece = slice_of(all->data + at, all->size - at < CHUNK_BYTES ? all->size - at : CHUNK_BYTES);

        TRY(send_frame(j, bytes, &(struct copy_frame){.kind = COPY_LIBRARIES, .payload = piece}));
    }
    return OK;
}

/* Where to begin: the place that the replica told, if it is one of this checkpoint. */
static struct copy_place place_of(struct job *j, const struct copy_place *told)
{
    const struct held *h = j->held;
    struct copy_place p = *told;

    if (strcmp(p.id, h->id) != 0 || p.file > h->files || p.offset > h->file_bytes[p.file])
        p.file = 0, p.offset = 0;
    if (p.file > 0 || p.offset > 0)
        atomic_fetch_add(&j->repl->master->ship.resumed, 1);
    return p;
}

static void announce(struct job *j)
{
    struct repl *r = j->repl;
    struct replica *p = j->replica;
    struct buf text = {0};

    buf_append_format(&text, "+FULLRESYNC %s %llu\r\n", j->held->replid, (unsigned long long)j->held->lsn);
    if (p->capa_holdings)
        buf_append_slice(&text, buf_slice(&j->held->holdings));
    if (p->capa_slot_marks)
        buf_append_slice(&text, buf_slice(&j->held->marks));
    buf_append_format(&text, "$FILES:%s\r\n", j->held->id);
    pthread_mutex_lock(&r->list.lock); /* no more newlines from here on */
    p->state = REPLICA_COPIES;
    p->from = p->sent = p->acked = j->held->lsn;
    repl_hold_begin(r, p);
    pthread_mutex_unlock(&r->list.lock);
    client_push(p->client, buf_slice(&text));
    buf_free(&text);
}

static enum err ship_files(struct job *j, const struct copy_place *told)
{
    struct repl *r = j->repl;
    struct copy_place place = place_of(j, told);
    struct buf bytes = {0};
    enum err e;

    TRY(repl_sync_await_snapshot(r, j->replica, j->held->lsn));
    log_event(LOG_NOTICE, "copy_begins address=%s id=%.8s file=%u offset=%llu of_files=%zu", client_address(j->replica->client),
              j->held->id, place.file, (unsigned long long)place.offset, j->held->files);
    repl_repeat_marks(r);
    announce(j);
    e = send_frame(j, &bytes, &(struct copy_frame){.kind = COPY_MANIFEST, .payload = buf_slice(&j->held->manifest)});
    for (uint32_t i = place.file; i < j->held->files && e == OK; i++)
        e = send_file(j, i, i == place.file ? place.offset : 0, &bytes);
    if (e == OK && j->replica->capa_libraries)
        e = send_libraries(j, &bytes);
    if (e == OK) {
        pthread_mutex_lock(&r->list.lock);
        j->replica->wants_ack = true;
        j->replica->acked_ms = clock_steady_ms();
        pthread_mutex_unlock(&r->list.lock);
        e = send_frame(j, &bytes, &(struct copy_frame){.kind = COPY_END, .offset = j->held->bytes});
    }
    buf_free(&bytes);
    return e;
}

/* ---- Its thread ---- */

static void sending_ends(struct job *j)
{
    struct repl *r = j->repl;

    pthread_mutex_lock(&r->list.lock);
    if (j->sending)
        audience_of(r, j->replica)->ships_running--;
    j->sending = false;
    repl_copy_wake(r);
    pthread_mutex_unlock(&r->list.lock);
}

/* Until it is online, or gone. */
static void linger(struct job *j)
{
    struct repl *r = j->repl;
    bool over = false;

    while (!over && fit_to_go_on(j) == OK) {
        clock_nap_ms(LINGER_MS);
        pthread_mutex_lock(&r->list.lock);
        over = j->replica->state == REPLICA_ONLINE || j->replica->gone;
        pthread_mutex_unlock(&r->list.lock);
    }
}

/* No checkpoint: it waits on, for a copy in the other way if this one cannot be. */
static void refuse(struct job *j, enum err e)
{
    struct repl *r = j->repl;

    atomic_fetch_add(&j->repl->master->ship.refused, 1);
    log_event(LOG_WARNING, "copy_checkpoint_failed by_rdb=%d error=\"%s\"", e == ERR_INVALID, err_text());
    pthread_mutex_lock(&r->list.lock);
    if (e == ERR_INVALID)
        j->replica->no_files = true;
    else
        j->repl->master->ship.not_before_ms = clock_steady_ms() + REFUSED_MS;
    pthread_mutex_unlock(&r->list.lock);
}

/* A standby node may need a slot that has just arrived, so it gets an earlier checkpoint only to resume a transfer. */
static lsn_t least_position(const struct job *j, const struct copy_place *told)
{
    const lsn_t marked = j->replica->standby && told->id[0] == '\0' ? repl_holdings_position(j->repl) : 0;

    return marked > j->replica->sync.copy_least ? marked : j->replica->sync.copy_least;
}

/* An older replica takes the function libraries from the stream, where only a master can put them. */
static enum err take_checkpoint(struct job *j, const struct copy_place *told)
{
    TRY(held_get(j->repl->master->ship.helds, told, least_position(j, told), &j->held));
    if (!j->replica->capa_libraries)
        libraries_announce(j->repl->node);
    if (j->replica->capa_libraries || j->held->libraries.size == 0 || !node_is_replica(j->repl->node))
        return OK;
    held_put(j->repl->master->ship.helds, j->held, j->replica->standby);
    return err_set(ERR_INVALID, "an older version takes function libraries from another replica only in an RDB file");
}

static void job_run(void *context)
{
    struct job *j = context;
    struct repl *r = j->repl;
    struct replica *p = j->replica;
    struct copy_place told;
    enum err e;

    pthread_mutex_lock(&r->list.lock);
    told = p->place;
    pthread_mutex_unlock(&r->list.lock);
    e = take_checkpoint(j, &told);
    if (e != OK) {
        refuse(j, e);
    } else {
        atomic_fetch_add(&j->repl->master->ship.copies, 1);
        e = ship_files(j, &told);
        if (e != OK) {
            log_event(LOG_WARNING, "copy_failed address=%s id=%.8s error=\"%s\"", client_address(p->client), j->held->id,
                      err_text());
            client_close(p->client);
        }
        sending_ends(j);
        if (e == OK)
            linger(j);
        if (repl_standby_costs_too_much(r, p, j->held->lsn)) /* otherwise the replica would resume it, and go on holding the log */
            atomic_store(&j->held->withdrawn, true);
        held_put(j->repl->master->ship.helds, j->held, j->replica->standby);
    }
    sending_ends(j);
    pthread_mutex_lock(&r->list.lock);
    p->in_copy = false;
    pthread_mutex_unlock(&r->list.lock);
    background_wake(r->list.feed_thread);
}

/* ---- Turns ---- */

bool ship_takes(const struct repl *r, const struct replica *p)
{
    unsigned format_max = p->capa_format_8   ? STORE_FORMAT_JSON_PAGES
                          : p->capa_format_7 ? STORE_FORMAT_FIELD_ORDER
                          : p->capa_format   ? STORE_FORMAT_COUNTED
                                             : STORE_FORMAT_TIMED;
    bool readable = store_format_of_values(node_store(r->node)) <= format_max;

    return p->capa_files && readable && !p->no_files && !p->rdb_only && !p->no_keys &&
           atomic_load_explicit(&r->settings.copy_files, memory_order_relaxed);
}

/* Under list.lock: the longest waiting one, if there is room for it. The newest come first in the list. */
static struct replica *next_in_line(struct repl *r)
{
    const struct ship *s = &r->master->ship;
    struct replica *found = NULL;

    if (clock_steady_ms() < s->not_before_ms)
        return NULL;
    for (struct replica *p = r->list.replicas; p != NULL; p = p->next)
        if (!p->gone && !p->in_copy && p->state == REPLICA_WAITS && ship_takes(r, p) &&
            audience_of(r, p)->ships_running < (size_t)atomic_load(&r->settings.copies_max))
            found = p;
    return found;
}

static void jobs_collect(struct job **jobs, bool all)
{
    for (struct job **at = jobs; *at != NULL;) {
        struct job *j = *at;

        if (!all && background_is_running(&j->thread)) {
            at = &j->next;
            continue;
        }
        background_stop(&j->thread);
        *at = j->next;
        free(j);
    }
}

void ship_run(void *context)
{
    struct repl *r = context;
    struct ship *s = &r->master->ship;
    struct job *jobs = NULL;

    while (!repl_is_stopping(r)) {
        struct replica *p;
        msec_t wait_ms;

        jobs_collect(&jobs, false);
        helds_tick(s->helds, clock_steady_ms());
        pthread_mutex_lock(&r->list.lock);
        p = next_in_line(r);
        wait_ms = jobs != NULL || repl_replica_waits(r) ? TURN_MS : REPL_REST_MS;
        if (p != NULL) {
            p->in_copy = true;
            audience_of(r, p)->ships_running++;
        }
        pthread_mutex_unlock(&r->list.lock);
        if (p != NULL) {
            struct job *j = xcalloc(1, sizeof *j);

            j->repl = r;
            j->replica = p;
            j->sending = true;
            j->next = jobs;
            jobs = j;
            check(background_start(&j->thread, "repl-ship-job", job_run, j) == OK);
        } else {
            (void)background_wait(&s->thread, wait_ms);
        }
    }
    jobs_collect(&jobs, true);
}
