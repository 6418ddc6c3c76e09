/*
 * repl_text.h - the short texts of replication, parsed: what a primary answers to PSYNC and INFO, what a replica acknowledges.
 *
 * Pure functions on bytes of somebody else (tests/fuzz/fuzz_repl.c). Ids come out valid: 40 hex digits.
 */
#ifndef CAIRN_SERVER_REPLICATION_WIRE_REPL_TEXT_H
#define CAIRN_SERVER_REPLICATION_WIRE_REPL_TEXT_H

#include "base/slice.h"
#include "base/types.h"
#include "cluster/model/syncset.h"
#include "persistence/history.h"

/* Two errors with which a master refuses PSYNC. */
#define REPL_DATA_LOST "NOMASTERLINK This master has lost data and waits for a replica to take over"
#define REPL_DAMAGED "NOMASTERLINK This node has damaged files and gives no full sync until they are repaired"

/* "+CONTINUE" or "+CONTINUE <replid>"; replid "" if none is told. False: it is something else, or no id. */
bool repl_text_continue(struct slice line, char replid[HISTORY_ID_BYTES + 1]);

/* "+FULLRESYNC <replid> <offset>". */
bool repl_text_fullresync(struct slice line, char replid[HISTORY_ID_BYTES + 1], lsn_t *offset);

/* What a primary's INFO tells of its history: ids and ends only. */
struct repl_peer_history {
    bool known;
    bool is_cairn;
    bool is_replica;
    bool damaged;                       /* it gives no full sync */
    bool started_empty;                 /* a Cairn master whose process began without data */
    bool has_lost_end;                  /* its log has lost synced writes after lost_end */
    bool synchronous;                   /* its sync_state is not off */
    bool awaits_takeover;               /* a cluster master that has lost data */
    char node_id[HISTORY_ID_BYTES + 1]; /* "": it does not say */
    uint64_t directory_id;              /* 0: it does not say */
    uint64_t sync_term;                 /* 0: it has none */
    lsn_t tail, lost_end;
    lsn_t first_offset; /* of the first byte in its log, counted from 1; 0: it does not say */
    struct history history;
};
bool repl_text_history(struct slice info, struct repl_peer_history *out); /* false: no such text; then *out is not known */

/* The number of keys in all databases of INFO keyspace. A count that cannot be read is taken for a large one. */
uint64_t repl_text_keys(struct slice info);

/* A capability of a replica, and the message "REPLCONF cairn-log-end <offset>" that it then gets between frames. That is never logged. */
#define REPL_LOG_END "cairn-log-end"
#define REPL_IDLE "idle" /* a further word of that message, which holds until the next one (master/idle_notice.h) */
/* Likewise "REPLCONF cairn-log-time <Unix ms>", which gives the time of the frames that follow. All earlier writes have been sent. */
#define REPL_LOG_TIME "cairn-log-time"

/* "REPLCONF cairn-generation <number> standby 0|1", in the handshake of a node that has a region. */
#define REPL_GENERATION "cairn-generation"

/* A capability, and the message "REPLCONF cairn-log-needed <offset>" between frames (repl_region.h). That is never logged. */
#define REPL_LOG_NEEDED "cairn-log-needed"
/* Likewise "REPLCONF cairn-archived 0|1", at the start of the stream and after each change (repl_archived.h). */
#define REPL_ARCHIVED "cairn-archived"

/* What a replica says about itself. */
struct repl_condition {
    bool is_known;      /* Redis and older versions say nothing */
    bool is_incomplete; /* it lacks a change */
    uint32_t health;    /* enum health_cause */
    msec_t data_ms;     /* of a standby node: the Unix time of its holdings; otherwise 0 */
};

/* "REPLCONF ACK <offset> [FACK <offset> [BEAT <n> LEASE <ms>] [<name> <n>]...]" as words. False: it is something else, or no number. */
struct repl_ack {
    lsn_t acked, fsynced;
    bool has_fsynced;
    int64_t beat, lease_ms; /* 0 on an asynchronous link */
    uint32_t busy_ms;       /* spent on a large change since the last such report */
    struct repl_condition condition;
};
bool repl_text_ack(const struct slice *argv, size_t argc, struct repl_ack *out);

/*
 * The answer to REPLCONF SYNC: "+SYNC <record>", "+ASYNC [<record>]", or the error of a server that does not know the option. The record's
 * term is 0 if there is none. False: any other answer.
 */
bool repl_text_sync_answer(struct slice line, bool *synchronous, struct sync_record *record);

#define REPL_TAIL "CAIRN-TAIL" /* PSYNC <id> <offset> [FAILOVER] CAIRN-TAIL <from> <sum> */

struct repl_tail {
    lsn_t from;
    uint64_t sum; /* XXH3 of the stream's bytes from there to the offset */
};

/* "CAIRN-TAIL <from> <sum>" among the words behind PSYNC's id and offset. False: there is none. */
bool repl_text_tail(const struct slice *argv, size_t argc, struct repl_tail *out);

#define REPL_BACKUPS "cairn-backups "

enum backup_time { BACKUP_SAVED, BACKUP_VERIFIED, BACKUP_TIMES };

/* Reads "cairn-backups <saved> <verified>", which has two Unix times. Returns false for any other text. */
bool repl_text_backups(struct slice text, msec_t out[BACKUP_TIMES]);

#endif
