/*
 * repl_master.h - the side of replication that serves replicas. A replica that has replicas of its own runs it too.
 */
#ifndef CAIRN_SERVER_REPLICATION_MASTER_REPL_MASTER_H
#define CAIRN_SERVER_REPLICATION_MASTER_REPL_MASTER_H

#include "base/buf.h"
#include "base/err.h"
#include "base/types.h"

struct call;
struct repl;
struct session;

/* ---- For the rest of the server ---- */

enum err repl_replconf(struct repl *r, struct call *c); /* REPLCONF option value ... */
enum err repl_role(struct repl *r, struct call *c);     /* ROLE */

/*
 * PUBLISH and SPUBLISH outside a cluster: replicas execute the words, behind everything that this node has written so far. Nothing
 * without replicas, or on one. At once; slots may be locked.
 */
void repl_publish(struct repl *r, const struct slice *words, size_t count);
bool repl_takes_messages(struct repl *r); /* whether there are replicas to send them to */

/*
 * WAIT and WAITAOF: writes the reply if `wanted` has come true or the client cannot wait; else the client is parked until
 * then, or for timeout_ms (0: for ever). The reply is the number of replicas that have lsn, behind whether the own disk has it
 * if `fsynced`.
 */
struct repl_wait {
    lsn_t lsn;
    bool fsynced; /* replicas must have it on stable storage */
    bool local;   /* and so must this node */
    size_t replicas;
};
enum err repl_wait(struct repl *r, struct call *c, const struct repl_wait *wanted, msec_t timeout_ms);

/*
 * Waits until every replica that takes the stream now has acknowledged lsn, at most until the deadline (unix ms); whether that is so.
 * Asks them. For threads that may wait.
 */
bool repl_all_have(struct repl *r, lsn_t lsn, msec_t deadline_ms) WARN_UNUSED;
/* How many replicas repl_all_have would wait for. */
size_t repl_acknowledging(struct repl *r);

/* A master that is about to stop waits for its replicas. Begins as {0}. */
struct repl_catch_up {
    bool may_ask;    /* in: a request for acknowledgements may be appended to the log, although writes are paused */
    size_t replicas; /* out: how many replicas take the stream */
    lsn_t target;    /* they must acknowledge this position */
    lsn_t seen;      /* the end of the log after the last call */
    bool asked;      /* for this target */
};
/* Whether every replica that takes the stream has acknowledged the end of the log. Does not wait: call it again. True on a replica. */
bool repl_catch_up(struct repl *r, struct repl_catch_up *state) WARN_UNUSED;
/* Logs each replica that has not. */
void repl_catch_up_report(struct repl *r, const struct repl_catch_up *state);

/* The standby nodes that take the stream and have acknowledged in the last seconds. */
struct repl_standby_links {
    unsigned online;
    msec_t data_time_ms; /* the Unix time until which the most advanced one has the data; 0: none has said so */
};
struct repl_standby_links repl_standby_links(struct repl *r);

/* ---- For replication ---- */

void repl_master_open(struct repl *r);
void repl_master_add_gauges(struct repl *r);
void repl_master_start(struct repl *r);
void repl_master_stop(struct repl *r);  /* r->stopping is set */
void repl_master_close(struct repl *r); /* all sessions have ended */
void repl_master_info(struct repl *r, msec_t now, struct buf *out);

/* Answers a PSYNC or SYNC that has enough arguments, for a client that is not a replica yet. */
enum err repl_serve_psync(struct repl *r, struct call *c);
void repl_session_end(void *repl, struct session *s);
void repl_count_good(struct repl *r, msec_t now_ms); /* under list.lock: updates the count for min-replicas-to-write */
/* About ten times a second: pings, timeouts, figures. */
void repl_feed_tick(struct repl *r, msec_t now_ms);

#endif
