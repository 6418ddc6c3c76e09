/*
 * replica_list.h - the replicas that are connected to this node. master/ adds and feeds them, and sync/ gives each its term.
 */
#ifndef CAIRN_SERVER_REPLICATION_STATE_REPLICA_LIST_H
#define CAIRN_SERVER_REPLICATION_STATE_REPLICA_LIST_H

#include <pthread.h>
#include <stdatomic.h>

#include "server/replication/wire/full_sync_frame.h"
#include "server/replication/wire/repl_text.h"

struct background;
struct repl;

enum { REPL_IP_MAX = 64 };

/* What a replica is at, as INFO names it. */
enum replica_state { REPLICA_WAITS, REPLICA_COPIES, REPLICA_ONLINE };

/* The synchronous side of a replica's connection. */
struct sync_feed {
    uint64_t term;    /* 0: the connection is asynchronous. Set under list.lock, before PSYNC */
    lsn_t copy_least; /* a full sync must not start from an older snapshot; likewise */
    uint32_t era;     /* of the commit gate in that term; likewise */
    /* The feed thread's */
    int64_t beat_us;
    lsn_t told_commit;
    uint64_t told_version;
    /* Under list.lock */
    uint64_t worker_turns_seen;
};

/* A connection that said REPLCONF, PSYNC or SYNC: session->replica. Owned by the list; the session lets it go. */
struct replica {
    struct replica *next;
    struct client *client; /* a reference */
    bool has_acked;        /* the session's own */
    lsn_t counts_from;     /* the session's own: before this position the replica may lack the group's users (acl_group.h) */
    /* Under the list's lock */
    int port;             /* REPLCONF listening-port */
    char ip[REPL_IP_MAX]; /* REPLCONF ip-address; "" */
    bool capa_eof, capa_psync2, rdb_only, no_acks;
    bool no_keys;                  /* REPLCONF rdb-filter-only: of a copy it wants functions at most, and there are none */
    bool reads_valkey;             /* REPLCONF version: it is Valkey 9 or later, or Cairn */
    bool listed;                   /* PSYNC was accepted */
    bool gone;                     /* the connection has ended: the feed thread frees it */
    bool in_copy;                  /* full_sync_rdb.c, full_sync_files.c or repl_rewind_serve.c works for it */
    struct rewind_request *rewind; /* owned; until PSYNC, and only for the connection's worker */
    bool capa_files;               /* it takes files: full_sync_frame.h */
    bool capa_format;              /* of format 5, too */
    bool capa_format_7, capa_format_8;
    bool capa_holdings, capa_slot_marks;
    bool capa_libraries;     /* and the function libraries with them */
    bool no_files;           /* but cannot have them now */
    struct copy_place place; /* of an unfinished copy that it has */
    bool wants_ack;          /* a copy was sent, the stream begins with its first ACK */
    enum replica_state state;
    lsn_t acked, fsynced;
    msec_t acked_ms;
    struct repl_condition condition; /* from its last acknowledgement */
    bool capa_log_end, capa_log_time, capa_log_needed, capa_archived;
    bool standby;               /* it is in the standby region. Set by the first words of its handshake, and constant after PSYNC */
    uint64_t region_generation; /* likewise; 0 if it has named none */
    struct sync_feed sync;
    struct { /* full_sync_hold.c */
        bool held;
        lsn_t from;
        uint64_t first_lag;
    } backlog;
    /* Feed thread only, once ONLINE */
    lsn_t from;         /* set before it becomes ONLINE: what it has */
    bool hears_log_end; /* capa_log_end at the time of PSYNC */
    bool hears_log_time, hears_log_needed, hears_archived;
    int told_archived;   /* -1: nothing yet */
    msec_t sent_time_ms; /* the last REPL_LOG_TIME */
    bool has_begun;
    struct idle_notice *idle; /* may be NULL */
    lsn_t told_log_end, told_log_needed;
    struct wal_reader *reader;
    lsn_t sent;
    struct slice unsent; /* the rest of the frame that ends at `sent`; borrowed from the reader */
};

struct replica_list {
    pthread_mutex_t lock;
    struct replica *replicas; /* their PSYNC was accepted */
    struct replica *strays;   /* they have sent REPLCONF, but no PSYNC yet */
    uint64_t feed_rounds;     /* how often the feed thread has gone through the list */
    /* Set once */
    struct background *feed_thread;
    /* Changed under the lock, and read without it */
    atomic_size_t listed; /* the length of `replicas` */
    atomic_size_t good;   /* those that are online and have acknowledged recently */
};

/* Whether the replica is shown to clients, counts as a copy, and may be waited for. Under list.lock. */
static inline bool replica_counts(const struct replica *p)
{
    return !p->gone && !p->standby;
}

/* Ip and port under which clients reach a replica. Under list.lock. */
void replica_address(const struct replica *p, char ip[REPL_IP_MAX], int *port);

/* Closes the connections of all replicas, so that they come again and hear of the present history. */
void repl_drop_replicas(struct repl *r);

/* Replicas that are connected now, including standby nodes. */
size_t repl_replica_count(struct repl *r);

#endif
