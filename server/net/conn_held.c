/*
 * conn_held.c - output that is held until a position of the log is safe (syncer.h). The worker goes on meanwhile.
 *
 *   out_at                                                        out.size
 *     | sendable | mark 0: bytes, position | mark 1 ... | not marked yet |
 *
 * (1) Only `sendable` bytes go to the socket. Each flush marks what came since the last one with the log's end, which covers everything
 *     that those replies and messages have written or read.
 * (2) Marks are released in order. When they run out, the last one grows and waits for the later position.
 */
#include "server/net/conn_priv.h"

static void mark(struct conn *c, size_t bytes, lsn_t position)
{
    if (c->mark_count == 0 || (c->mark_count < OUTPUT_MARKS_MAX && c->marks[c->mark_count - 1].position != position))
        c->marks[c->mark_count++].bytes = 0;
    c->marks[c->mark_count - 1].bytes += bytes;
    c->marks[c->mark_count - 1].position = position;
    c->held_bytes += bytes;
}

void conn_held_update(struct conn *c, lsn_t tail, lsn_t safe)
{
    struct worker *w = c->worker;
    size_t fresh = conn_output_pending(c) - c->sendable - c->held_bytes, done = 0;

    if (fresh > 0)
        mark(c, fresh, tail);
    /* A position beyond the tail is one of the log before a full sync replaced it. */
    for (; done < c->mark_count && (c->marks[done].position <= safe || c->marks[done].position > tail); done++) {
        c->sendable += c->marks[done].bytes;
        c->held_bytes -= c->marks[done].bytes;
    }
    c->mark_count -= done;
    memmove(c->marks, c->marks + done, c->mark_count * sizeof *c->marks);
    if (c->mark_count > 0 && !c->awaits_log) {
        c->awaits_log = true;
        c->next_awaiting = w->awaiting;
        w->awaiting = c;
    }
}

void conn_held_look_again(struct worker *w)
{
    for (; w->awaiting != NULL; w->awaiting = w->awaiting->next_awaiting) {
        w->awaiting->awaits_log = false;
        worker_flush_later(w, w->awaiting);
    }
}

void conn_held_forget(struct conn *c)
{
    struct conn **at = &c->worker->awaiting;

    while (*at != c)
        at = &(*at)->next_awaiting;
    *at = c->next_awaiting;
}
