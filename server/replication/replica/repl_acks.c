/*
 * repl_acks.c - sends REPLCONF ACK, and runs the thread that watches the link thread's progress.
 *
 *   REPLCONF ACK written FACK synced [BEAT beat LEASE milliseconds] [BUSY milliseconds] [HEALTH causes] [INCOMPLETE 1]
 *
 * (1) Only the link thread acknowledges new positions, because only it knows that they were applied correctly. The progress thread
 *     repeats the last ones.
 * (2) The progress thread never touches the disk, and never waits for the link thread.
 * (3) Only a Cairn master gets the last three fields, and older versions ignore them. BUSY is the time since the last such report.
 */
#include "server/replication/replica/repl_acks.h"

#include <stdlib.h>
#include <sys/socket.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/words.h"
#include "server/node/commit_gate.h"
#include "server/node/health.h"
#include "server/replication/replica/apply_progress.h"
#include "server/replication/replica/repl_apply_threads.h"
#include "server/replication/replica/replica_priv.h"
#include "server/replication/state/repl_holdings.h"
#include "server/replication/state/repl_region.h"

enum { ACK_MS = 1000, SYNC_SAMPLE_MS = 40, ASYNC_SAMPLE_MS = 500 };

struct repl_acks {
    /* Set once */
    struct repl *repl;
    struct repl_wire *wire;
    bool synchronous;
    clockid_t link_clock;
    struct background thread;

    /* The link thread's */
    msec_t acked_ms;

    /* Under wire_lock, which also guards the connection, because TLS allows only one user at a time */
    pthread_mutex_t wire_lock;
    lsn_t written, synced;
    struct buf message;

    /* Under lanes_lock */
    pthread_mutex_t lanes_lock;
    const struct repl_lanes *lanes;

    /* Both threads */
    atomic_bool is_idle;
    _Atomic msec_t unreported_busy_ms;
};

/* ---- Sending ---- */

/* Under wire_lock. */
static enum err send_ack(struct repl_acks *a, const struct sync_grant *grant)
{
    const bool to_cairn = a->repl->replica->master_is_cairn;
    const msec_t busy_ms = atomic_exchange(&a->unreported_busy_ms, 0);
    const msec_t data_ms = repl_region(a->repl).standby ? repl_holdings_status(a->repl).data_time_ms : 0;
    const struct {
        const char *name;
        int64_t value;
        bool is_sent;
    } fields[] = {
        {"ACK", (int64_t)a->written, true},
        {"FACK", (int64_t)a->synced, true},
        {"BEAT", grant->beat, a->synchronous},
        {"LEASE", grant->lease_ms, a->synchronous},
        {"BUSY", busy_ms, a->synchronous && busy_ms > 0},
        {"HEALTH", node_health(a->repl->node), to_cairn},
        {"INCOMPLETE", 1, to_cairn && repl_is_incomplete(a->repl)},
        {"DATATIME", data_ms, to_cairn && data_ms > 0},
    };
    size_t count = 0;

    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
        count += fields[i].is_sent;
    buf_clear(&a->message);
    words_head(&a->message, 1 + 2 * count);
    words_add(&a->message, SLICE_LITERAL("REPLCONF"));
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        if (!fields[i].is_sent)
            continue;
        words_add(&a->message, slice_str(fields[i].name));
        words_add_number(&a->message, fields[i].value);
    }
    return repl_wire_send(a->wire, buf_slice(&a->message));
}

enum err repl_acks_send(struct repl_acks *a, bool is_wanted)
{
    const bool is_busy = atomic_load(&a->unreported_busy_ms) > 0;
    const lsn_t synced = wal_durable(a->repl->wal);
    struct sync_grant grant = {0};
    enum err e;

    if (!is_wanted && !is_busy && clock_steady_ms() - a->acked_ms < ACK_MS)
        return OK;
    TRY(repl_dialect_check(a->repl));
    a->acked_ms = clock_steady_ms();
    if (a->synchronous)
        TRY(repl_sync_grant(a->wire, synced, is_busy, &grant));
    pthread_mutex_lock(&a->wire_lock);
    a->written = wal_written(a->repl->wal);
    a->synced = synced;
    e = send_ack(a, &grant);
    pthread_mutex_unlock(&a->wire_lock);
    return e;
}

enum err repl_acks_await_input(struct repl_acks *a)
{
    enum err e;

    pthread_mutex_lock(&a->wire_lock);
    atomic_store_explicit(&a->is_idle, a->wire->in_at == a->wire->in.size, memory_order_relaxed);
    e = repl_wire_fill_until(a->wire, a->acked_ms + ACK_MS);
    atomic_store_explicit(&a->is_idle, false, memory_order_relaxed);
    pthread_mutex_unlock(&a->wire_lock);
    return e;
}

/* ---- The progress thread ---- */

static struct apply_sample take_sample(struct repl_acks *a)
{
    struct apply_sample sample = {.now_ms = clock_steady_ms(),
                                  .log_end = wal_tail(a->repl->wal),
                                  .is_idle = atomic_load(&a->is_idle),
                                  .received_bytes = atomic_load(&a->repl->replica->input_bytes),
                                  .commands = atomic_load(&a->repl->replica->transaction_commands),
                                  .cpu_us = clock_us(a->link_clock)};

    pthread_mutex_lock(&a->lanes_lock);
    if (a->lanes != NULL)
        sample.cpu_us += repl_lanes_cpu_us(a->lanes);
    pthread_mutex_unlock(&a->lanes_lock);
    return sample;
}

/* If the link thread has the connection, it is receiving the change, and sends the report itself after the next piece. */
static void report_busy(struct repl_acks *a, msec_t busy_ms)
{
    struct sync_grant grant = {0};

    commit_gate_note_progress(node_commit_gate(a->repl->node));
    atomic_fetch_add(&a->unreported_busy_ms, busy_ms);
    if (pthread_mutex_trylock(&a->wire_lock) != 0)
        return;
    if ((!a->synchronous || repl_sync_renew(a->repl, &grant)) && send_ack(a, &grant) != OK)
        (void)shutdown(a->wire->net.fd, SHUT_RDWR); /* a part may have been sent, so the link must end */
    pthread_mutex_unlock(&a->wire_lock);
}

static void watch_progress(void *context)
{
    struct repl_acks *a = context;
    struct apply_progress progress = {.last = take_sample(a)};

    while (background_sleep(&a->thread, a->synchronous ? SYNC_SAMPLE_MS : ASYNC_SAMPLE_MS)) {
        const struct apply_sample sample = take_sample(a);
        const msec_t busy_ms = apply_progress_take(&progress, &sample);

        if (busy_ms > 0 && (node_health(a->repl->node) & HEALTH_DISK_STALLED) == 0)
            report_busy(a, busy_ms);
    }
}

/* ---- Life ---- */

void repl_acks_set_lanes(struct repl_acks *a, const struct repl_lanes *lanes)
{
    pthread_mutex_lock(&a->lanes_lock);
    a->lanes = lanes;
    pthread_mutex_unlock(&a->lanes_lock);
}

enum err repl_acks_open(struct repl_wire *w, bool synchronous, struct repl_acks **out)
{
    struct repl_acks *a = xmalloc(sizeof *a);
    enum err e;

    *a = (struct repl_acks){.repl = w->repl, .wire = w, .synchronous = synchronous};
    check(pthread_getcpuclockid(pthread_self(), &a->link_clock) == 0);
    pthread_mutex_init(&a->wire_lock, NULL);
    pthread_mutex_init(&a->lanes_lock, NULL);
    e = background_start(&a->thread, "repl-progress", watch_progress, a);
    if (e == OK)
        *out = a;
    else
        repl_acks_close(a);
    return e;
}

void repl_acks_close(struct repl_acks *a)
{
    if (a == NULL)
        return;
    background_stop(&a->thread);
    pthread_mutex_destroy(&a->wire_lock);
    pthread_mutex_destroy(&a->lanes_lock);
    buf_free(&a->message);
    free(a);
}
