/*
 * repl_holdings.h - this node's holdings (cluster/region/holder.h), which are the last mark in its log.
 *
 * A node that has never seen such a mark has no file and no thread for them.
 */
#ifndef CAIRN_SERVER_REPLICATION_STATE_REPL_HOLDINGS_H
#define CAIRN_SERVER_REPLICATION_STATE_REPL_HOLDINGS_H

#include "cluster/region/holder.h"
#include "server/replication/wire/holdings_file.h"

struct background;
struct repl;

void repl_holdings_open(struct repl *r);
enum err repl_holdings_load(struct repl *r) WARN_UNUSED; /* before recovery, which trims the log */
void repl_holdings_tick(struct repl *r);
void repl_holdings_stop(struct repl *r);
void repl_holdings_close(struct repl *r);

/* ---- For any thread ---- */

struct repl_holdings_status {
    msec_t data_time_ms; /* Unix time on the master until which this node has the data; 0: it has no mark */
    unsigned slots;
    unsigned waiting_slots;          /* that it cannot give up yet */
    char reason[HOLDER_REASON_SIZE]; /* "" if there are none */
};

struct repl_holdings_status repl_holdings_status(struct repl *r);

/* The position after the last mark; 0 if there is none. */
lsn_t repl_holdings_position(struct repl *r);

/* Appends HOLDINGS_LINE and the holdings at a recent position. Appends nothing if they are not known. */
void repl_holdings_describe(struct repl *r, lsn_t position, struct buf *out);

/* ---- For the cluster service ---- */

/* On a standby node, `notify` is called after each change, from a thread that holds no lock. Set it before replication starts. */
void repl_holdings_on_change(struct repl *r, void (*notify)(void *context), void *context);

/* Whether there is something that repl_holdings_report has not returned yet. It takes no lock if there are no holdings. */
bool repl_holdings_have_news(struct repl *r);
void repl_holdings_report(struct repl *r, struct holdings_event *out);

/* A master logs a mark, without waiting for the disk. Returns by how much the stream has grown. */
size_t repl_holdings_append(struct repl *r, const struct holdings *mark);

/* An answer to an earlier wait is ignored. */
void repl_holdings_answer(struct repl *r, const struct holder_verdict *verdict);

/* Durably, before the node deletes its data or leaves its cluster. */
void repl_holdings_forget(struct repl *r);

/* ---- For the link thread ---- */

/* They are empty while the data lacks a change. */
void repl_holdings_get(struct repl *r, struct holdings *out);

/* The next frame is this mark, and ends at `end`. Ends the wait. For the first mark, it waits for the disk. */
void repl_holdings_note(struct repl *r, const struct holdings *mark, lsn_t end);

/* Syncs the log, and reports a wait. A verdict wakes `waiter`. Reporting the same wait again changes nothing. */
enum err repl_holdings_wait(struct repl *r, enum release_wait wait, uint64_t id, const struct holdings *next,
                            struct background *waiter) WARN_UNUSED;
enum release_verdict repl_holdings_verdict(struct repl *r);

/* Saves that the copy on the stage is prepared. */
enum err repl_holdings_prepare(struct repl *r, const struct staged_copy *copy) WARN_UNUSED;

/* False if no copy is prepared. `out` may be NULL. */
bool repl_holdings_prepared(struct repl *r, struct staged_copy *out);

/* Ends the wait without a change, and durably forgets a prepared copy. */
enum err repl_holdings_cancel(struct repl *r) WARN_UNUSED;

/* Calls `commit`, which puts the stage in place and begins the log anew, so that the holdings change with the data. Ends the wait. */
enum err repl_holdings_switch(struct repl *r, const struct staged_copy *copy, enum err (*commit)(void *context), void *context) WARN_UNUSED;

#endif
