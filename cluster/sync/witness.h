/*
 * witness.h - the promises and records that this node keeps, for its own shard and as a witness of others (rules 5, 6, 10 and 19).
 *
 * nodes.conf has them as "syncRecords promise/record,...". A star marks the entry of the node's own shard.
 */
#ifndef CAIRN_CLUSTER_SYNC_WITNESS_H
#define CAIRN_CLUSTER_SYNC_WITNESS_H

#include "cluster/sync/sync_state.h"

enum { WITNESS_ENTRIES_MAX = 4096 };

/* The entry of the record's set. If there is none, it is made of this record. NULL if there is no room for it. */
struct sync_entry *witness_entry(struct cluster *c, const struct sync_record *record);
bool witness_has_room(const struct cluster *c);

/* Whether this node keeps a record of that shard that is marked on. */
bool witness_knows_of_set(const struct cluster *c, const char *shard);

/* Raises the entry's promise and record, durably. `record` may be NULL. This node's own term ends if it is overtaken. */
void witness_learn(struct cluster *c, struct sync_entry *e, uint64_t promise, const struct sync_record *record);

/* SYNC_ASK and SYNC_STORE from a known node. The answer leaves on the same link. */
void witness_on_request(struct cluster *c, struct node *sender, struct link *l, const struct codec_header *h,
                        const struct codec_sync *request);

void witness_start(struct cluster *c);

/* Forgets the sets of shards that have left the cluster. Cron. */
void witness_tick(struct cluster *c);

/* Forgets everything: the node has a new id, or the core ends. */
void witness_clear(struct cluster *c);

/* Forgets all sets but that of this node's own shard. */
void witness_forget_others(struct cluster *c);

/* nodes.conf. Parsing returns false for anything but a list of valid entries of different sets. */
void witness_print(const struct cluster *c, struct buf *out);
bool witness_parse(struct cluster *c, struct slice text) WARN_UNUSED;

#endif
