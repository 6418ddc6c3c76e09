/*
 * cluster_service.h - the cluster core at work: its lock, its clock, its files; it obeys what the core decides.
 *
 * cluster_step runs under one lock, from the bus thread (messages, ticks) and from whoever runs a CLUSTER command. The
 * actions of a step are obeyed in order under the same lock; nodes.conf is durable before what follows it leaves.
 * Lock order: the service's lock is taken with no slot lock held; dropping a lost slot's keys is done by a thread of its
 * own. Workers route by map_enter and take no lock.
 */
#ifndef CAIRN_SERVER_CLUSTER_CLUSTER_SERVICE_H
#define CAIRN_SERVER_CLUSTER_CLUSTER_SERVICE_H

#include "base/buf.h"
#include "base/err.h"
#include "cluster/cluster.h"
#include "cluster/model/syncset.h"
#include "cluster/region/region.h"
#include "cluster/routing.h"
#include "server/run/gate.h"

struct cluster_service;
struct node;
struct gate;
struct slot_drop;
struct tls_context;

typedef void cluster_service_reader(void *context, struct cluster *core);

struct cluster_service_options {
    struct node *node;
    struct cluster_config config;
    const char *dir;         /* of the data */
    const char *config_file; /* cluster-config-file: a name in dir, or a path */
    const char *const *addresses; /* bind, as in bus.h */
    size_t address_count;
    uint64_t send_buffer_max; /* cluster-link-sendbuf-limit */
    lsn_t found_end; /* of the log at the start. Expiries may have made it longer since, which must not hide a rollback */

    /* Only for a replica group (server/group) */
    bool has_data;                                          /* as in struct cluster_options */
    enum err (*route)(void *service, const struct gate *g); /* replaces route_gate */
    cluster_service_reader *observer;                       /* called under the lock, after the actions of every step */
    void *observer_context;
};

/*
 * Reads nodes.conf (locking it against a second process), makes the core, listens on the bus port. ERR_IO, ERR_CORRUPT,
 * ERR_INVALID (keys in a database other than 0) with a text. Sets the node's route.
 */
enum err cluster_service_open(const struct cluster_service_options *options, struct cluster_service **out) WARN_UNUSED;

/* Whether the core would accept the nodes.conf at this path, if there is one. It changes nothing. */
enum err cluster_service_check_file(const struct cluster_config *config, const char *path) WARN_UNUSED;

/* After the data is loaded: joins the bus. */
void cluster_service_start(struct cluster_service *s);

/* What routing asks of slot migration (server/migration). Any thread, cheap. */
struct cluster_migration {
    void *context;
    enum err (*gate)(void *context, const struct gate *g); /* for a session on which keys are imported, in place of the map */
    bool (*has_slot)(void *context, slot_t slot);           /* it moves as a whole: not key by key */
    bool (*holds_writes)(void *context, slot_t slot);       /* just claimed here: writes wait until a majority has heard of that */
};
/* Before the first command; copied. Its context outlives the commands. */
void cluster_service_set_migration(struct cluster_service *s, const struct cluster_migration *migration);
const struct cluster_migration *cluster_service_migration(const struct cluster_service *s);
struct slot_drop *cluster_service_drop(struct cluster_service *s);

/* For a node that is stopping, and takes no commands any more. It hears no other node from now on, so its role stays as it is. */
void cluster_service_stop_bus(struct cluster_service *s);

/* Stops the bus and the background work, saves nothing more. NULL is fine. */
void cluster_service_close(struct cluster_service *s);

/* One event with its actions obeyed; for a COMMAND event *reply is filled in, with its text copied to *text. */
void cluster_service_step(struct cluster_service *s, const struct cluster_event *event, struct cluster_reply *reply,
                          struct buf *text);

/* The same, if the guard says so: it is asked under the lock. False: it did not. The event is no COMMAND. */
typedef bool cluster_service_guard(void *context, struct cluster *core);
bool cluster_service_step_if(struct cluster_service *s, cluster_service_guard *guard, void *context,
                             const struct cluster_event *event);

/* Calls read under the lock; it may step the core itself. Inside a transaction it gets only the core's lock, and must only read. */
void cluster_service_read(struct cluster_service *s, cluster_service_reader *read, void *context);

/* The routing snapshot: see map_board.h. */
const struct cluster_map *cluster_service_map(struct cluster_service *s);
void cluster_service_map_done(struct cluster_service *s);

/* Whether cluster_service_start has returned, and the state of this node's shard from then on. Any thread. */
bool cluster_service_started(const struct cluster_service *s);
enum sync_state cluster_service_sync_state(const struct cluster_service *s);

/* All zero without regions, and if s is NULL. A new generation shows here before its roles and slots do. Any thread. */
struct region_status cluster_service_region(struct cluster_service *s);

/* A planned failover holds writes back: none may begin (write_hold.h). Any thread. */
bool cluster_service_writes_held(const struct cluster_service *s);

/* While on, this master asks its replicas to take over (cluster/failover/stepdown.h). */
void cluster_service_step_down(struct cluster_service *s, bool on);
bool cluster_service_can_step_down(struct cluster_service *s);

/* A majority of the masters is known to have heard this node lately enough. Any thread; cheap. */
bool cluster_service_may_write(const struct cluster_service *s);

/* bind-source-addr, for links to come. */
void cluster_service_set_source(struct cluster_service *s, const char *address);
/* CONFIG SET of a cluster-* directive. Inside a transaction and during loading, it applies at the next tick. */
void cluster_service_configure(struct cluster_service *s, const struct cluster_config *config, uint64_t send_buffer_max);

/* Applies a change of cluster-secret, tls-cluster or their companions to the links of the bus. */
void cluster_service_update_bus_policy(struct cluster_service *s);

/* With tls-cluster: new links of the bus use these certificates. */
void cluster_service_set_tls(struct cluster_service *s, struct tls_context *take_tls);

/* A message of this node's clients, to the other nodes, or to those of its shard. At once; slots may be locked. */
void cluster_service_publish(struct cluster_service *s, struct slice channel, struct slice text, bool sharded);

/* Bytes waiting on a link (CLUSTER LINKS). */
void cluster_service_link_buffers(struct cluster_service *s, link_t link, uint64_t *used, uint64_t *allocated);

#endif
