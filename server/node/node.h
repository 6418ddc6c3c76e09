/*
 * node.h - the composed server, as commands and the server's rooms see it.
 *
 * One struct node per process, made by main.c. Others keep a pointer to it and ask through the functions here; what
 * they add to command execution they add as hooks, set before node_run and constant afterwards.
 */
#ifndef CAIRN_SERVER_NODE_NODE_H
#define CAIRN_SERVER_NODE_NODE_H

#include "base/err.h"
#include "base/slice.h"
#include "base/types.h"

struct node;
struct set;
struct store;
struct wal;
struct journal;
struct config;
struct clients;
struct registry;
struct pool;
struct waiting;
struct busy;
struct remotes;
struct tls_settings;
struct watch;
struct scripts;
struct stats;
struct cluster_service;
struct moves;
struct acl;
struct pubsub;
struct repl;
struct session;
struct snapshots;
struct integrity;
struct command;

/* ---- What the node is made of (all set before the first command runs, constant afterwards) ---- */

struct set *node_set(struct node *n);
struct store *node_store(struct node *n);
struct wal *node_wal(struct node *n);
const struct journal *node_journal(struct node *n);
struct config *node_config(struct node *n);       /* NULL when composed without one (tests) */
struct clients *node_clients(struct node *n);
const struct registry *node_registry(struct node *n);
struct stats *node_stats(struct node *n);
struct pool *node_pool(struct node *n);
struct waiting *node_waiting(struct node *n);     /* server/run/waiting.h: clients that wait for keys */
struct busy *node_busy(struct node *n);           /* server/run/busy.h: keys and slots on their way to another server */
struct tls_settings *node_tls(struct node *n);    /* server/net/tls_settings.h */
struct remotes *node_remotes(struct node *n);     /* server/net/remote.h: connections to other servers, kept */
struct watch *node_watch(struct node *n);         /* slow log, latency events, rates: server/stat */

struct acl *node_acl(struct node *n);             /* server/acl; NULL when composed without it (tests) */
struct pubsub *node_pubsub(struct node *n);       /* server/pubsub */
struct scripts *node_scripts(struct node *n);     /* server/script */
struct repl *node_replication(struct node *n);   /* server/replication/repl.h; NULL when composed without one (tests) */
struct snapshots *node_snapshots(struct node *n); /* server/snapshot */
struct integrity *node_integrity(struct node *n); /* server/integrity: damaged files, the scrub */
struct cluster_service *node_cluster(struct node *n); /* server/cluster; NULL: cluster-enabled no, or it loads */
struct moves *node_moves(struct node *n);             /* server/migration; NULL as node_cluster */
struct cluster_service *node_bus(struct node *n);     /* as node_cluster, but in a replica group too */

unsigned node_databases(const struct node *n);    /* logical databases; SELECT is bounded by it */
bool node_is_cluster(const struct node *n);       /* cluster-enabled yes: the keys are sharded */
bool node_is_group(const struct node *n);         /* group-name is set: to clients it is a standalone server */
bool node_has_bus(const struct node *n);          /* either of them: the cluster core decides its role */
bool node_is_witness(const struct node *n);       /* it has found itself in group-witnesses, and holds no data */
int node_port(const struct node *n);              /* client port, TCP; 0: none */
int node_tls_port(const struct node *n);
const char *node_dir(const struct node *n);       /* data directory */
const char *node_log_dir(const struct node *n);   /* the directory of the log, inside it */
const char *node_config_file(const struct node *n); /* "" without one */
const char *node_run_id(const struct node *n);    /* 40 hex characters, new with every start */
msec_t node_started_ms(const struct node *n); /* clock_steady_ms() */
size_t node_workers(const struct node *n);

/* Unix time in ms. Inside a command prefer txn_now: it is frozen. */
msec_t node_now(const struct node *n);

/* ---- Hooks on command execution ---- */

struct gate; /* a command about to run: server/run/gate.h */

/* OK: go on. ERR_REPLIED: refused; the error was written by gate_refuse. ERR_COLD: with txn: needs the disk; without, for
 * what MULTI queues: ask again with the slots locked. */
typedef enum err node_gate(void *context, const struct gate *g);

/*
 * Cluster routing (MOVED, ASK, TRYAGAIN, CLUSTERDOWN, CROSSSLOT). Called for every command with keys, with the slots
 * locked (so that an owner cannot change between the check and the execution), and without a txn when MULTI queues a
 * command and for commands that run without a transaction (MIGRATE, SPUBLISH).
 */
void node_set_route(struct node *n, node_gate *route, void *context);

/* Called around an EXEC with CLUSTER commands, with no slot locked: between the two nothing else may change the cluster's state. */
typedef void node_exec_guard(void *context, bool begin);
void node_set_exec_guard(struct node *n, node_exec_guard *guard, void *context);

struct executor;
struct multi;

/* The function libraries, which RDB files hold beside the keys (server/script/library.h): a set of now, its texts by index
 * (ERR_NOT_FOUND: no more), its end. Constant. */
struct node_functions {
    void *(*open)(struct node *n);
    enum err (*source)(void *set, size_t index, struct slice *source);
    void (*close)(void *set);
    /* May this EVAL or FCALL write? Its script may have said that it does not. */
    bool (*may_write)(struct node *n, const struct command *command, const struct slice *argv, size_t argc);
    /* Do its script or its arguments name FLUSHDB, FLUSHALL or SWAPDB? */
    bool (*may_flush)(struct node *n, const struct command *command, const struct slice *argv, size_t argc);
    /* Around an EXEC that has scripts: server/script/pin.h. */
    enum err (*pin)(struct executor *x, const struct multi *m);
    void (*unpin)(struct executor *x);
};
void node_set_functions(struct node *n, const struct node_functions *f);
const struct node_functions *node_functions(const struct node *n); /* NULL: there are none (tests) */

/* maxmemory is below what the server takes without any data: who wants no more writes says so, as with Redis. */
void node_set_memory_short(struct node *n, bool is_short);
bool node_memory_short(const struct node *n);

/* What maxmemory stands for, in bytes. */
uint64_t node_memory_total(const struct node *n);

/* The objects' own share of maxmemory, in bytes (memory_split.h). */
void node_set_objects_share(struct node *n, uint64_t bytes);
uint64_t node_objects_share(const struct node *n);

/* stream-node-max-entries, which every XADD with MAXLEN asks for. */
void node_set_stream_node_entries(struct node *n, uint64_t entries);
uint64_t node_stream_node_entries(const struct node *n);

/* Access control (NOPERM); NOAUTH was answered before. keys and slots are not filled in; slots are locked inside EXEC and scripts. Not
 * asked for a session that may do everything (session_may_all). */
void node_set_permit(struct node *n, node_gate *permit, void *context);

/* The state of the server: READONLY, NOREPLICAS, MASTERDOWN, LOADING, OOM, MISCONF. Slots may be locked: it takes no
 * slot lock and looks up no key. keys and slots are not filled in. All that were added are asked, in that order. */
void node_add_admit(struct node *n, node_gate *admit, void *context);

/* AUTH: OK has set the session's user; ERR_NOT_FOUND: wrong user or password. user.data NULL: AUTH <password>, which
 * may also answer ERR_INVALID with a text (no password is configured). */
typedef enum err node_authenticate(void *context, struct session *s, struct slice user, struct slice password);
/* For a new session and for RESET: gives it the default user, and says whether that one needs no password. */
typedef bool node_default_user(void *context, struct session *s);
void node_set_authentication(struct node *n, node_authenticate *authenticate, node_default_user *default_user,
                             void *context);

/* Asks what node_set_authentication gave. */
enum err node_authenticate_session(struct node *n, struct session *s, struct slice user, struct slice password) WARN_UNUSED;

/* Called when a session ends and by RESET: drop what the room keeps for it (subscriptions, tracking, user ...). */
typedef void node_session_end(void *context, struct session *s);
void node_add_session_end(struct node *n, node_session_end *end, void *context);

/*
 * Messages for many clients. clients_deliver (server/client/clients.h) asks for it; the worker calls it on its own thread: after the
 * command under way, and before it reads from any client. So what was published before a client spoke reaches it before its reply.
 */
typedef void node_deliver(void *context, size_t worker);
void node_set_deliver(struct node *n, node_deliver *deliver, void *context);

/* For each key that a command reads, of a session whose `tracking` is set; before the reply leaves, with the key's slot locked. */
typedef void node_read(void *context, struct session *s, struct slice key);
void node_set_read(struct node *n, node_read *read, void *context);

/* After every command that took at least so long, or whose request or reply has so many bytes (logs of commands, latency monitor). */
struct node_cost {
    uint64_t duration_us, request_bytes, reply_bytes;
};
typedef void node_observe(void *context, struct session *s, const struct command *command, const struct slice *argv,
                          size_t argc, const struct node_cost *cost);
void node_set_observe(struct node *n, node_observe *observe, void *context);
void node_observe_from(struct node *n, int64_t duration_us, int64_t bytes); /* negative: never; any thread */

struct slot_usage *node_slot_usage(const struct node *n);
struct hot_keys *node_hot_keys(const struct node *n);

/* Whether this node is a replica now: set by whoever changes the role (replication, cluster). Any thread. */
bool node_is_replica(const struct node *n);
void node_set_replica(struct node *n, bool replica);

/* Called on the thread that changes the role, just before the change. The log's history is the node's own then. */
typedef void node_role_hook(void *context, bool replica);
void node_set_role_hook(struct node *n, node_role_hook *hook, void *context);

/* Whether this node is a master that has been a replica since its start. Any thread. */
bool node_is_promoted(const struct node *n);

/* About ten times a second on the main thread, without locks: sampling, background decisions. */
typedef void node_tick(void *context, msec_t now_ms); /* clock_steady_ms() */
void node_add_tick(struct node *n, node_tick *tick, void *context);
void node_pause_ticks(struct node *n, bool paused); /* DEBUG PAUSE-CRON */

/* ---- Life ---- */

/* Recovery runs: how far it is, in bytes of the log. False: it is over. Any thread. */
struct node_loading {
    msec_t since_ms;
    uint64_t total, done;
};
bool node_loading(const struct node *n, struct node_loading *out); /* out may be NULL */

/* What the start took over from Redis (server/import): keys of an RDB part, and those left out because their time had passed. Not
 * while it loads. */
void node_imported(const struct node *n, uint64_t *keys, uint64_t *expired);
/* Whether this start has found the log and the store gone, and imports a file that the directory had saved or imported before. */
bool node_imports_leftover(const struct node *n);

enum shutdown_how {
    SHUTDOWN_DEFAULT = 0,
    SHUTDOWN_NOSAVE = 1,
    SHUTDOWN_SAVE = 2,
    SHUTDOWN_NOW = 4,
    SHUTDOWN_FORCE = 8,
    SHUTDOWN_FAILOVER = 16,
};

/* Asks the main thread for a clean stop and returns at once. A second request adds its options to the first. Any thread. */
void node_shutdown(struct node *n, unsigned how);
/* Cancels the stop. False if none is under way, or if it is too late. */
bool node_shutdown_abort(struct node *n);
/* From here on the stop cannot be cancelled. False if it has been. */
bool node_shutdown_commit(struct node *n);
bool node_is_stopping(const struct node *n);

#endif
