/*
 * oracle.h - the guarantees of synchronous replication, checked against every reply that a client gets.
 *
 * A reply shows the log up to the position at which its command ran. From the first reply that a master gives in sync_state:on until a
 * record marked off exists, the following must hold for the shard:
 *
 * (1) All replies, also those of replicas, show prefixes of one log. So no acknowledged write is lost, and none that was read vanishes.
 * (2) A master's reply shows everything that any client had seen when the command began. So no read is stale.
 * (3) The winner of a new term has everything that clients have seen.
 * (4) So has, on disk, every node that could win a term now (ledger.h). This finds a loss without waiting for the failover.
 *
 * These hold at all times:
 *
 * (5) A term is held by one process only. While a master holds all its leases, no later term is held, or it could serve a stale read.
 * (6) A master does not shrink the set below sync-min-copies, and marks a record as off only if an operator has asked for that.
 * (7) A record that its master takes for stored is on disk at a majority of its witnesses.
 * (8) A node's promise never falls, also across crashes, and it takes no stream of a lower term.
 * (9) When a record marked off ends the guarantee, no record marked on can win a term any more.
 * (10) When a master marks its record as on, no replica of the shard that it knows could be promoted without a record of that set.
 * (11) Only a node that has started from a snapshot takes itself for a copy, or for rolled back.
 */
#ifndef CAIRN_TESTS_SIM_SYNC_ORACLE_H
#define CAIRN_TESTS_SIM_SYNC_ORACLE_H

#include "base/types.h"
#include "cluster/sync/sync.h"
#include "wire.h"

enum { SCENE_SHARDS_MAX = 5 };

struct scene;
struct server;

struct answer {
    unsigned shard;
    bool is_write;
    size_t position;
    uint64_t hash;
    size_t at_least; /* what clients had seen when the command began; 0 on a replica */
    unsigned period; /* of the guarantee, to which at_least belongs */
    msec_t began;
};

/* A record's place among all records. */
struct version {
    uint64_t origin, term, serial;
};

struct oracle_shard {
    bool guaranteed;
    unsigned period;        /* how often the guarantee has begun */
    struct journal shown;   /* the longest log that a client has seen */
    struct version version; /* the newest record under which a reply was given */
    msec_t served;          /* when the last acknowledged write began */
};

struct oracle {
    struct oracle_shard shards[SCENE_SHARDS_MAX];
    struct buf terms;                         /* struct version: each term that was won */
    struct buf ends;                          /* struct version: each record that is marked off */
    struct version promises[SCENE_NODES_MAX]; /* each node's last one, as a term */
    bool may_turn_off;
};

void oracle_fini(struct oracle *o);

/* A command has just run on the server. Returns its reply. */
struct answer oracle_execute(struct scene *scene, const struct server *s, unsigned shard, bool is_write);

/* The server sends the reply to its client. */
void oracle_reply(struct scene *scene, const struct server *s, const struct answer *reply);

/* The server is about to replace its view with this one. */
void oracle_view(struct scene *scene, const struct server *s, const struct sync_view *view);

/* A node has written this record to its nodes.conf. */
void oracle_record(struct scene *scene, unsigned node, const struct sync_record *record);

/* The replica has accepted a stream of this term (0: an asynchronous one) while it had that promise. */
void oracle_stream(struct scene *scene, unsigned node, uint64_t term, uint64_t promise);

/* Checks (4), (11) and the leases of (5). */
void oracle_inspect(struct scene *scene);

#endif
