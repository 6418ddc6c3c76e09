/*
 * conn_held.c - output that is held until a position of the log is safe (server/node/commit_gate.h). The worker goes on meanwhile.
 *
 *   out_at                                                                      out.size
 *     | sendable | mark 0: bytes, ticket | mark 1 ... | fresh: `free_bytes`, then the rest |
 *
 * (1) Only `sendable` bytes go to the socket. Each flush marks what came since the last one with the log's end, which covers everything
 *     that those replies and messages have written or read.
 * (2) Marks are released in order. When they run out, the last one grows and waits for the later position.
 * (3) In a synchronous shard only output that shows data has an era and waits for a commit. Other output just keeps its place in the
 *     order. A command whose reply is suppressed leaves a mark of no bytes, so the next reply still confirms it.
 * (4) If the era of a mark ends, or it is held for too long, the outcome is unknown and the connection is closed without a reply.
 */
#include "server/net/conn_priv.h"

#include "base/log.h"
#include "server/net/syncer.h"
#include "server/node/node_priv.h"

/* ---- Marks ---- */

static void mark(struct conn *c, size_t bytes, struct commit_ticket ticket, int64_t now_us)
{
    struct output_mark *last = c->mark_count > 0 ? &c->marks[c->mark_count - 1] : NULL;
    bool same = last != NULL && last->ticket.position == ticket.position && last->ticket.era == ticket.era;

    if (last == NULL || (!same && c->mark_count < OUTPUT_MARKS_MAX)) {
        last = &c->marks[c->mark_count++];
        *last = (struct output_mark){.since_us = now_us};
    }
    last->bytes += bytes;
    last->ticket.position = ticket.position;
    if (last->ticket.era == 0)
        last->ticket.era = ticket.era;
    c->held_bytes += bytes;
}

/* Output that waits only for what is before it. */
static void mark_free(struct conn *c, size_t bytes)
{
    if (c->mark_count == 0) {
        c->sendable += bytes;
        return;
    }
    c->marks[c->mark_count - 1].bytes += bytes;
    c->held_bytes += bytes;
}

static void mark_fresh(struct conn *c, const struct commit_view *view)
{
    size_t fresh = conn_output_pending(c) - c->sendable - c->held_bytes, free_bytes = 0;

    if (view->mode != COMMIT_OFF) {
        free_bytes = c->era != 0 ? c->free_bytes : fresh;
        mark_free(c, free_bytes);
    }
    if (fresh > free_bytes || c->era != 0)
        mark(c, fresh - free_bytes, (struct commit_ticket){c->era, view->tail}, view->now_us);
    c->era = 0;
}

static bool era_has_ended(const struct conn *c, const struct commit_view *view)
{
    for (size_t i = 0; i < c->mark_count; i++)
        if (commit_view_judge(view, c->marks[i].ticket) == COMMIT_DROP)
            return true;
    return c->era != 0 && c->era != view->era;
}

/* Returns for how long the first of the released marks was held; 0 if none was. */
static int64_t release(struct conn *c, const struct commit_view *view)
{
    size_t done = 0;
    int64_t waited_us = 0;

    for (; done < c->mark_count && commit_view_judge(view, c->marks[done].ticket) == COMMIT_RELEASE; done++) {
        c->sendable += c->marks[done].bytes;
        c->held_bytes -= c->marks[done].bytes;
    }
    if (done > 0 && c->marks[0].since_us != 0 && view->now_us != 0)
        waited_us = view->now_us - c->marks[0].since_us;
    c->mark_count -= done;
    memmove(c->marks, c->marks + done, c->mark_count * sizeof *c->marks);
    return waited_us;
}

static void close_unknown(struct conn *c, const char *reason)
{
    log_event(LOG_VERBOSE, "client closed: id=%llu addr=%s reason=%s held_bytes=%zu", (unsigned long long)c->client->id,
              client_address(c->client), reason, conn_output_pending(c) - c->sendable);
    commit_gate_count_unknown(c->worker->gate);
    conn_close(c);
}

/* ---- A worker's connections ---- */

static void await(struct conn *c)
{
    struct worker *w = c->worker;

    if (c->marks[0].ticket.position < w->awaited)
        w->awaited = c->marks[0].ticket.position;
    if (c->awaits_log)
        return;
    c->awaits_log = true;
    c->next_awaiting = w->awaiting;
    w->awaiting = c;
}

static void count(struct conn *c, bool held)
{
    c->worker->held_change += (int)held - (int)c->counted_held;
    c->counted_held = held;
}

static void report_count(struct worker *w)
{
    if (w->held_change != 0)
        commit_gate_count_held(w->gate, w->held_change);
    w->held_change = 0;
}

void conn_held_update(struct worker *w, struct conn *all, const struct commit_view *view)
{
    bool all_safe = view->open && view->tail <= view->safe, holds = false;
    int64_t waited_us = 0;

    for (struct conn *c = all; c != NULL; c = c->next_flush) {
        int64_t own_us;

        if (__builtin_expect(all_safe && c->mark_count == 0 && (c->era == view->era || c->era == 0), 1)) {
            c->sendable = conn_output_pending(c);
            c->era = 0;
            continue;
        }
        if (!c->dead && era_has_ended(c, view))
            close_unknown(c, "term-ended");
        if (c->dead)
            continue;
        mark_fresh(c, view);
        own_us = release(c, view);
        waited_us = own_us > waited_us ? own_us : waited_us;
        count(c, c->mark_count > 0 && view->mode != COMMIT_OFF);
        if (c->mark_count > 0) {
            await(c);
            holds = true;
        }
    }
    report_count(w);
    if (waited_us > 0)
        commit_gate_count_wait(w->gate, waited_us);
    if (holds)
        syncer_ask(w->node->syncer, w->shared.index, w->awaited, view);
}

void conn_held_look_again(struct worker *w)
{
    w->awaited = UINT64_MAX;
    for (; w->awaiting != NULL; w->awaiting = w->awaiting->next_awaiting) {
        w->awaiting->awaits_log = false;
        worker_flush_later(w, w->awaiting);
    }
}

void conn_held_tick(struct worker *w)
{
    int64_t patience_us = commit_gate_patience(w->gate) * 1000, now_us;

    if (w->awaiting == NULL || !commit_gate_is_on(w->gate) || patience_us == 0)
        return;
    now_us = commit_gate_now_us();
    for (struct conn *c = w->awaiting; c != NULL; c = c->next_awaiting) {
        if (c->dead || c->mark_count == 0)
            continue;
        if (c->marks[0].since_us == 0) /* it was marked before the mode was turned on */
            c->marks[0].since_us = now_us;
        if (now_us - c->marks[0].since_us > patience_us)
            close_unknown(c, "commit-timeout");
    }
}

void conn_held_closed(struct conn *c)
{
    count(c, false);
    report_count(c->worker);
}

void conn_held_forget(struct conn *c)
{
    struct conn **at = &c->worker->awaiting;

    while (*at != c)
        at = &(*at)->next_awaiting;
    *at = c->next_awaiting;
}
