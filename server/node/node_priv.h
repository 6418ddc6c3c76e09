/*
 * node_priv.h - the composed server from inside: for those who compose it (server/), and for the path of every command (server/run,
 * server/net). Everybody else asks the functions of node.h.
 */
#ifndef CAIRN_SERVER_NODE_NODE_PRIV_H
#define CAIRN_SERVER_NODE_NODE_PRIV_H

#include <stdatomic.h>

#include "engine/set/slot/journal.h"
#include "server/node/commit_gate.h"
#include "server/node/health_state.h"
#include "server/node/node.h"

struct waiting;
struct scripts;
struct uv_async_s;

enum { NODE_HOOKS_MAX = 16 };

struct node_admit_hook {
    node_gate *gate;
    void *context;
};
struct node_end_hook {
    node_session_end *end;
    void *context;
};
struct node_tick_hook {
    node_tick *tick;
    void *context;
};

struct node {
    /* Set once, before the first command */
    struct set *set;
    struct store *store;
    struct wal *wal;
    struct journal journal;
    struct commit_gate *commit_gate;
    struct config *config;
    struct clients *clients;
    struct registry *registry;
    struct stats *stats;
    struct pool *pool;
    struct waiting *waiting;
    struct syncer *syncer; /* server/net/syncer.h; made with the workers */
    struct busy *busy; /* keys that are being moved away */
    struct watch *watch;
    struct scripts *scripts;
    struct remotes *remotes;
    struct tls_settings *tls;
    struct cluster_service *cluster_service;
    struct group_board *group_board; /* NULL outside a replica group */
    struct group_service *group;
    struct moves *moves;
    struct acl *acl;
    struct pubsub *pubsub;
    struct repl *repl;
    struct snapshots *snapshots;
    struct archiver *archiver;
    struct rehearsal *rehearsal; /* borrowed; may be NULL */
    struct integrity *integrity;
    bool log_lossless; /* as the log was found */
    struct import *import; /* what is taken over from Redis at the first start; NULL: nothing */
    uint64_t imported_keys, imported_expired; /* node_imported */
    bool imports_leftover; /* node_imports_leftover */
    bool is_first_start; /* the directory had no data and nothing to import, and recovery has not begun */
    int lock_fd, log_lock_fd; /* of the data directory, and of the log's */
    bool spools; /* it has opened the spool (base/spool.h) */
    unsigned databases;
    bool cluster;
    bool is_recovered; /* Under config_hold. The node may still be `loading`, but cluster_service is set */
    atomic_int port; /* CONFIG SET may change it */
    int tls_port;
    char *dir, *log_dir, *config_file;
    char run_id[41];
    msec_t started_ms;
    size_t workers;

    /* Hooks: set once */
    node_gate *route, *permit;
    void *route_context, *permit_context;
    const struct node_functions *functions;
    atomic_bool memory_short, ticks_paused;
    atomic_uint_fast64_t objects_share, stream_node_entries;
    atomic_uint_fast64_t memory_total; /* what maxmemory stands for, bytes; 0: not known yet */
    atomic_uint_fast64_t machine_bytes; /* the memory of the machine or container (oversize.c); 0: not asked yet */
    enum err (*replay_mark)(struct node *n, lsn_t position, struct slice mark); /* sees each mark during recovery; may be NULL */
    node_exec_guard *exec_guard;
    void *exec_guard_context;
    node_role_hook *role_hook;
    void *role_hook_context;
    struct node_admit_hook admit[NODE_HOOKS_MAX];
    struct node_end_hook session_end[NODE_HOOKS_MAX];
    struct node_tick_hook tick[NODE_HOOKS_MAX];
    size_t admits, session_ends, ticks;
    node_authenticate *authenticate;
    node_default_user *default_user;
    void *authentication_context;
    struct slot_usage *slot_usage;
    struct hot_keys *hot_keys;
    node_observe *observe;
    void *observe_context;
    node_deliver *deliver;
    void *deliver_context;
    node_read *read;
    void *read_context;

    /* Any thread */
    struct health_state health;
    atomic_int_fast64_t observe_from_us, observe_from_bytes; /* negative: never */
    atomic_bool replica, witness, promoted;
    atomic_bool loading;                 /* recovery runs; what it makes (cluster_service, route) may not be looked at */
    _Atomic lsn_t loading_from, loading_at, loading_end;
    atomic_int_fast64_t loading_since_ms;
    atomic_uint shutdown;                /* 0: running; else enum shutdown_how and the flags of node.c */
    struct uv_async_s *wake;             /* of the main loop; NULL before it runs */
};

#endif
