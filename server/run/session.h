/*
 * session.h - what the server remembers of one client: database, protocol, user, MULTI queue, watched keys.
 *
 * A session is used by one thread at a time: its connection's worker, or the pool thread that runs its command.
 * Sessions without a connection (replay, a replica's applier, scripts) have client == NULL.
 */
#ifndef CAIRN_SERVER_RUN_SESSION_H
#define CAIRN_SERVER_RUN_SESSION_H

#include <stdatomic.h>

#include "base/buf.h"
#include "base/types.h"
#include "server/run/multi.h"

struct client; /* the connection as others see it: server/client/clients.h */
struct node;
struct command;
struct dialect;

/* Embedded by whoever takes keys of other nodes' slots on a connection. */
struct session_arrival {
    void (*lost)(struct session_arrival *a); /* the session ends, or says RESET; no lock is held */
    bool incomplete;                         /* a command on the connection has failed */
    _Atomic msec_t heard_ms;                 /* when it was last active, if only with a part of a request; on the steady clock */
};

enum session_reply { SESSION_REPLY_ON, SESSION_REPLY_OFF, SESSION_REPLY_SKIP_NEXT, SESSION_REPLY_SKIP };

/* The permissions that the running EXEC or script keeps to its end. Half of it would be refused if a change of the user applied at once. */
enum session_pin { SESSION_PIN_NONE, SESSION_PIN_ALL, SESSION_PIN_RULES };

struct session {
    struct node *node;
    struct client *client;
    unsigned db;
    int protocol;            /* 2 or 3 */
    bool authenticated;
    bool readonly;           /* READONLY was said (cluster replicas) */
    uint8_t asking;          /* 2: ASKING runs; 1: it holds for this command; 0: not asked */
    bool close_after_reply;
    bool no_touch, no_evict; /* CLIENT NO-TOUCH, NO-EVICT */
    bool tls;                /* the client speaks TLS: it is told of TLS ports */
    bool ipv6;               /* it has connected over IPv6 */
    bool follows_redirects;  /* CLIENT CAPA redirect: a standalone replica sends it to the master */
    bool is_monitor;
    bool is_replica;         /* PSYNC took the connection */
    bool is_primary;         /* the stream of our primary: nothing expires, no gates */
    bool is_loader;          /* and is_primary: an append-only file at the first start; what it does is logged */
    bool in_exec;            /* a command of an EXEC runs right now */
    bool in_script;
    uint8_t admitted;        /* enum admitted (execute.h): what the node allowed when the running EXEC began */
    uint8_t pin;             /* enum session_pin; it counts only inside EXEC or a script */
    enum session_reply reply;
    bool caching;            /* CLIENT CACHING was said for the next command that is no CLIENT command */
    bool pushed;             /* what the command wrote is no reply, and CLIENT REPLY does not hold it back */
    atomic_uint subscriptions; /* channels and patterns: RESP2 allows few commands while > 0 */
    atomic_uint shard_subscriptions; /* changed by the worker too, when a slot leaves */
    const atomic_bool *may_all; /* of the user: nothing is refused him; NULL: ask */
    lsn_t last_write;        /* log position behind this client's last change (WAIT) */
    uint32_t era;            /* of the ticket that its last reply needs (server/node/commit_gate.h); 0: the reply shows no data */
    uint8_t permit_wanted;   /* enum permit: the running request was deferred for it (engine/set/txn/permit.h) */
    bool recalled;           /* the running request has given up its slots, and waits for the end of the recall (engine/set/txn/recall.h) */
    bool ran_long;           /* its request has left the worker because it took too long, so it must not return there */
    uint8_t dialect_notes;   /* enum dialect_note */
    const struct dialect *dialect; /* of a master's stream or an imported file (dialect.h); otherwise NULL */
    uint64_t random_scripts; /* how many of its scripts have drawn random numbers: server/script/random.c */
    struct multi multi;
    struct waiter *waiter;   /* server/run/waiting.c: the session waits for keys */
    struct parked *parked;   /* server/run/parked.h: it waits for something else */
    /* Owned by the rooms that set them; freed by the hook of node_set_session_end. */
    void *user;              /* access control: whose session it is */
    void *rules;             /* and what that one may do, as last looked at */
    void *pubsub;
    void *tracking;
    void *replica;
    void *snapshot;
    struct session_arrival *arrival; /* keys of slots come on this connection (server/migration/move_priv.h); NULL: no */
};

void session_init(struct session *s, struct node *node, struct client *client);
void session_fini(struct session *s);

/* RESET: everything as for a new connection, except that the connection stays. */
void session_reset(struct session *s);

/* Whether access control need not be asked: one flag, which another thread may change. */
static inline bool session_may_all(const struct session *s)
{
    return s->may_all != NULL && atomic_load_explicit(s->may_all, memory_order_relaxed);
}

static inline bool session_is_pinned(const struct session *s)
{
    return s->pin != SESSION_PIN_NONE && (s->in_exec || s->in_script);
}

/* Call this after a look at the user's present permissions. */
static inline void session_pin(struct session *s, enum session_pin pin)
{
    s->pin = (uint8_t)(s->in_exec || s->in_script ? pin : SESSION_PIN_NONE);
}

/* As session_may_all, but the first answer inside an EXEC or a script holds to its end. */
static inline bool session_runs_unchecked(struct session *s)
{
    if (session_is_pinned(s))
        return s->pin == SESSION_PIN_ALL;
    if (!session_may_all(s))
        return false;
    session_pin(s, SESSION_PIN_ALL);
    return true;
}

/* False: it has to log in first. One that came when there was a password need not when there is none any more. */
bool session_is_let_in(struct session *s);

static inline unsigned session_db(const struct session *s)
{
    return s->db;
}

/* Whether its commands rebuild data that exists: from a log, a master or the source of a slot migration. Any stored state must pass. */
static inline bool session_rebuilds(const struct session *s)
{
    return s->is_primary || s->is_loader || s->arrival != NULL;
}

#endif
