/*
 * conn_priv.h - what the files of a connection ask of each other. Worker thread only, but for conn_job.c.
 */
#ifndef CAIRN_SERVER_NET_CONN_PRIV_H
#define CAIRN_SERVER_NET_CONN_PRIV_H

#include "server/net/net_priv.h"

static inline size_t conn_output_pending(const struct conn *c)
{
    return c->out.size - c->out_at;
}

/* Whether more requests may be read now. */
static inline bool conn_may_read(const struct conn *c)
{
    return c->state == CONN_READY && !c->deaf && !c->later && !c->closing;
}

/* Closed when the output is written. */
static inline void conn_close_after_reply(struct conn *c)
{
    c->closing = true;
    client_set_flag(c->client, CLIENT_FLAG_LAST_REPLY, true);
}

static inline enum client_kind conn_kind(const struct conn *c)
{
    return (enum client_kind)LOAD(c->client->kind);
}

/* BLPOP and its kin, which must not take an element for a client that has gone. */
static inline bool takes_elements(const struct command *command)
{
    return (command->flags & (FACT_BLOCKING | FACT_WRITE)) == (FACT_BLOCKING | FACT_WRITE);
}

/* ---- conn.c ---- */
void conn_watch(struct conn *c);   /* the events that its state asks for */
void conn_release(struct conn *c); /* the socket is closed: the end, once the session is ours */
void conn_untimed(struct conn *c); /* stops the timer of a blocked command */

/* ---- conn_input.c ---- */
void conn_readable(struct conn *c); /* reads once and executes what came */
/* The same when it has been read already: got bytes, 0 at the end. They stay where they are until this returns. */
void conn_received(struct conn *c, uint8_t *data, size_t got);
/* Which key the first request in these bytes is about, before its turn: changes nothing. False: it is not that simple. */
bool conn_foresee(struct conn *c, uint8_t *data, size_t got, struct plan *plan);
static inline bool conn_reads_shared(const struct conn *c) /* into a buffer that is not its own */
{
    return c->query.size == 0 && !c->choked;
}
void conn_go_on(struct conn *c);    /* executes what the connection's own buffer holds; does nothing unless READY */
void conn_note(struct conn *c);     /* what CLIENT LIST shows of the session */

/* ---- conn_output.c ---- */
void conn_sent(struct conn *c, size_t bytes); /* they have left the output */
void conn_push_behind(struct conn *c);      /* the reply is in the output: what was pushed meanwhile follows */
void conn_output_take(struct conn *c);      /* a spare buffer of the worker, if the connection has none */
void conn_output_give_back(struct conn *c); /* the output is written, or was empty */
bool conn_enforce_limit(struct conn *c);    /* true: it was over its output limit, and is closed */

/* ---- conn_held.c ---- */
void conn_held_closed(struct conn *c); /* it is counted as held, and is closed */
void conn_held_forget(struct conn *c); /* it awaits the log, and is about to be freed */

/* Of two eras the one that ends first; 0 stands for none. */
static inline era_t era_older(era_t a, era_t b)
{
    return a == 0 || (b != 0 && b < a) ? b : a;
}

/* The output from offset `from` of the buffer on shows data of this era, or with era 0 of none. */
static inline void conn_held_note(struct conn *c, era_t era, size_t from)
{
    if (c->era == 0)
        c->free_bytes = from - c->out_at - c->sendable - c->held_bytes;
    c->era = era_older(c->era, era);
}

/* Whether a flush has work to do for it. */
static inline bool conn_wants_flush(struct conn *c)
{
    if (conn_output_pending(c) > 0 || c->closing)
        return true;
    if (c->era != 0 && c->era == commit_gate_era(c->worker->gate) && !commit_gate_is_on(c->worker->gate))
        c->era = 0; /* a suppressed reply, which nothing has to confirm */
    return c->era != 0;
}

/* ---- conn_unread.c: for connections that are choked, or were (`unread` is not 0) ---- */
void conn_unread_count(struct conn *c);               /* its buffers have changed */
void conn_unread_flushed(struct conn *c, bool taken); /* goes on if it may; taken: the client has read something */
bool conn_unread_tick(struct conn *c);                /* once a second; true: it was closed */
void conn_unread_forget(struct conn *c);              /* it is closed */

/* ---- conn_unknown.c: for connections that have not authenticated, or had not (`unknown` is not 0); the session is here ---- */
bool conn_unknown_close(struct conn *c, size_t replies); /* bytes that it does not take; true: it held too much, and is closed */
void conn_unknown_forget(struct conn *c);                /* it is closed */
static inline bool conn_is_unknown(const struct conn *c)
{
    return c->unknown != 0 || ((c->state == CONN_READY || c->state == CONN_HELD) && !c->session.authenticated);
}

/* ---- conn_away.c ---- */
void conn_submit(struct conn *c);                  /* the request kept in the connection, to a pool thread */
void conn_block(struct conn *c, msec_t block_ms);  /* the session has gone to who it waits for; 0: for ever */
void conn_hold(struct conn *c);                    /* CLIENT PAUSE: a client that is held counts as blocked, as in Redis */
void conn_unhold(struct conn *c);

/* ---- conn_job.c: on a pool thread ---- */
void conn_job_run(struct pool_job *job, struct executor *x);         /* the request, and those behind it */
void conn_job_try_group(struct pool_job *first, struct executor *x); /* requests of several connections, as far as reads suffice */

#endif
