/*
 * export_priv.h - a job on the source from inside: export.c sends, export_finish.c hands over.
 */
#ifndef CAIRN_SERVER_MIGRATION_EXPORT_PRIV_H
#define CAIRN_SERVER_MIGRATION_EXPORT_PRIV_H

#include "base/rate_limit.h"
#include "server/migration/move_priv.h"
#include "server/run/execute.h"

struct remote;
struct set_view;
struct wal_reader;

struct depart {
    struct move *v; /* NULL for a single request */
    struct moves *m;
    struct node *node;
    const char *peer; /* the node that depart_dial connects to */
    struct executor x;
    struct remote *to;
    struct set_view *view;
    struct wal_reader *reader;
    struct buf out, rows; /* rows: of a frame in the making */
    uint32_t row_count;
    unsigned unanswered;  /* ROWS and PACE */
    bool may_pace;        /* the target knows PACE */
    size_t unpaced;       /* bytes sent since the last ROWS or PACE */
    lsn_t at;        /* everything up to here was sent or is about other slots */
    uint64_t taken;  /* bytes of the effects from the log that were about the moving slots */
    int hold;        /* on the log; -1: none */
    msec_t alive_ms;      /* when a PACE was last due by the clock */
    struct rate_limit rate;
    bool marked, finish_sent, tls;
    bool is_put_off;       /* the target has answered FINISH with TRYAGAIN */
    msec_t heard_since_ms; /* `since` of handover_judge, which begins when FINISH leaves */
    char host[64], port[8];
};

/* A request of words that are counted while they are added: CLUSTER SYNCSLOTS what ... */
struct request {
    struct buf words;
    size_t count;
};
struct request request_begin(const char *what);
void request_add(struct request *r, struct slice word);
void request_add_number(struct request *r, uint64_t number);
void request_add_slots(struct request *r, const struct move *v);
void request_end(struct request *r, struct buf *out); /* appends it, and frees the words */

/* ---- export.c ---- */
/* A connection to the target, logged in. */
enum err depart_dial(struct depart *d, msec_t timeout_ms, struct remote **to) WARN_UNUSED;
/* Sends the request and takes the answer: OK for +..., ERR_PROTOCOL with text for an error. answer may be NULL. */
enum err depart_ask(struct depart *d, struct remote *to, struct buf *request, msec_t timeout_ms, char answer[128]) WARN_UNUSED;
/* The second half of depart_ask. After ERR_AGAIN it may be called again. */
enum err depart_answer(struct depart *d, struct remote *to, msec_t timeout_ms, char answer[128]) WARN_UNUSED;
/* Sends what the log has about the slots, through `end` at least. */
enum err depart_send_log(struct depart *d, lsn_t end) WARN_UNUSED;

/* ---- export_finish.c ---- */
/* Writes wait until it is known who owns the slots. OK: the target does. */
enum err depart_hand_over(struct depart *d) WARN_UNUSED;
/* Returns when every command that holds one of the slots now has ended. */
void depart_pass_slots(struct depart *d);
/* After depart_mark no write to the slots is running or can start. depart_unmark lets the commands that waited go on. */
void depart_mark(struct depart *d);
void depart_unmark(struct depart *d);
/* Appends FINISH to d->out. An error: the slots are being reassigned. */
enum err depart_add_finish(struct depart *d) WARN_UNUSED;

/* ---- export_sync.c ---- */
/* As depart_hand_over, between synchronous shards. Reads wait too. */
enum err depart_hand_over_sync(struct depart *d) WARN_UNUSED;
/* Finds out the outcome of a job that an earlier master, or an earlier process, has left as leaving. */
enum err depart_resume_sync(struct depart *d) WARN_UNUSED;

#endif
