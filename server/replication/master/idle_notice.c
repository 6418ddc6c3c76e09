/*
 * idle_notice.c - see idle_notice.h.
 *
 * A notice is given under `lock`, and only if the whole log has been sent. The writer of the log takes that lock before it writes, so
 * either it finds the notice, or the notice is not given. The lock is a leaf.
 */
#include "server/replication/master/idle_notice.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/words.h"
#include "server/client/clients.h"
#include "server/client/peer.h"
#include "server/replication/master/master_priv.h"

enum { QUIET_MS = 10, FLUSH_LOOK_MS = 1, NO_LOOK_MS = 1000 };

enum idle_state { IDLE_BUSY, IDLE_TOLD, IDLE_BROKEN, IDLE_REVOKED };

struct idle_notice {
    _Atomic enum idle_state state; /* it enters and leaves IDLE_TOLD under lock */
    struct idle_notice *next_told; /* under lock */
    int fd;                        /* a duplicate of the socket, whose worker may close its own at any time; -1 in IDLE_BUSY */
    lsn_t last_change;             /* of the log, as last seen; constant in IDLE_TOLD */
    msec_t changed_ms;
    int64_t bytes_after_revocation; /* negative until the chunk with the revocation has been pushed */
};

struct idle_notices {
    struct repl *repl;
    pthread_mutex_t lock;
    struct idle_notice *told;
};

/* On the thread that writes the log. */
static void before_write(void *context)
{
    struct idle_notices *all = context;

    pthread_mutex_lock(&all->lock);
    for (struct idle_notice **at = &all->told, *n; (n = *at) != NULL;) {
        if (wal_last_change(all->repl->wal) == n->last_change) {
            at = &n->next_told;
            continue;
        }
        peer_reset_on_close(n->fd);
        *at = n->next_told;
        atomic_store(&n->state, IDLE_BROKEN);
    }
    pthread_mutex_unlock(&all->lock);
}

struct idle_notices *idle_notices_new(struct repl *r)
{
    struct idle_notices *all = xcalloc(1, sizeof *all);

    all->repl = r;
    pthread_mutex_init(&all->lock, NULL);
    wal_before_write(r->wal, before_write, all);
    return all;
}

void idle_notices_free(struct idle_notices *all)
{
    wal_before_write(all->repl->wal, NULL, NULL);
    pthread_mutex_destroy(&all->lock);
    free(all);
}

static void add_log_end(struct buf *chunk, lsn_t end, bool is_idle)
{
    words_head(chunk, is_idle ? 4 : 3);
    words_add(chunk, SLICE_LITERAL("REPLCONF"));
    words_add(chunk, SLICE_LITERAL(REPL_LOG_END));
    words_add_number(chunk, (int64_t)end);
    if (is_idle)
        words_add(chunk, SLICE_LITERAL(REPL_IDLE));
}

static void close_socket(struct idle_notice *n)
{
    if (n->fd >= 0)
        close(n->fd);
    n->fd = -1;
}

static void tell(struct idle_notices *all, struct replica *p, struct buf *chunk)
{
    struct idle_notice *n = p->idle;
    struct wal *wal = all->repl->wal;
    bool has_all;

    n->fd = client_duplicate_socket(p->client);
    pthread_mutex_lock(&all->lock);
    has_all = n->fd >= 0 && wal_tail(wal) == p->sent && wal_last_change(wal) == n->last_change;
    if (has_all) {
        n->next_told = all->told;
        all->told = n;
        atomic_store(&n->state, IDLE_TOLD);
    }
    pthread_mutex_unlock(&all->lock);
    if (has_all)
        add_log_end(chunk, p->sent, true);
    else
        close_socket(n);
}

static msec_t review_busy(struct idle_notices *all, struct replica *p, struct buf *chunk)
{
    struct idle_notice *n = p->idle;
    const lsn_t last_change = wal_last_change(all->repl->wal);
    const msec_t now_ms = clock_steady_ms();

    if (last_change != n->last_change || n->changed_ms == 0)
        n->changed_ms = now_ms;
    n->last_change = last_change;
    if ((now_ms - n->changed_ms >= QUIET_MS || node_is_stopping(all->repl->node)) && p->sent == wal_tail(all->repl->wal))
        tell(all, p, chunk);
    return QUIET_MS;
}

/* A replica that feeds another one cannot vouch for the master. */
static bool may_be_told(const struct repl *r, const struct replica *p)
{
    return p->hears_log_end && replica_relies_on_stream(r, p) && !node_is_replica(r->node);
}

msec_t idle_notice_review(struct idle_notices *all, struct replica *p, struct buf *chunk)
{
    struct idle_notice *n = p->idle;

    if (n == NULL && may_be_told(all->repl, p)) {
        n = p->idle = xcalloc(1, sizeof *n);
        n->fd = -1;
    }
    if (n == NULL)
        return NO_LOOK_MS;
    switch (atomic_load(&n->state)) {
    case IDLE_BUSY:
        return may_be_told(all->repl, p) ? review_busy(all, p, chunk) : NO_LOOK_MS;
    case IDLE_TOLD:
        return NO_LOOK_MS;
    case IDLE_BROKEN:
        add_log_end(chunk, wal_written(all->repl->wal), false);
        n->bytes_after_revocation = -(int64_t)chunk->size;
        atomic_store(&n->state, IDLE_REVOKED);
        break;
    case IDLE_REVOKED:
        if ((int64_t)client_output_bytes(p->client) > n->bytes_after_revocation)
            break;
        peer_flush_on_close(n->fd); /* a reset would discard the writes that the kernel has yet to send */
        close_socket(n);
        atomic_store(&n->state, IDLE_BUSY);
        break;
    }
    return FLUSH_LOOK_MS;
}

void idle_notice_count(struct replica *p, size_t bytes)
{
    if (p->idle != NULL)
        p->idle->bytes_after_revocation += (int64_t)bytes;
}

void idle_notice_end(struct idle_notices *all, struct replica *p)
{
    struct idle_notice *n = p->idle;

    if (n == NULL)
        return;
    pthread_mutex_lock(&all->lock);
    for (struct idle_notice **at = &all->told; *at != NULL; at = &(*at)->next_told)
        if (*at == n) {
            *at = n->next_told;
            break;
        }
    pthread_mutex_unlock(&all->lock);
    if (n->fd >= 0 && !node_is_stopping(all->repl->node))
        peer_reset_on_close(n->fd);
    close_socket(n);
    free(n);
    p->idle = NULL;
}
