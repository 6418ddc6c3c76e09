/*
 * sync_shard.h - synchronous replication inside the core: questions about this node's own shard, and the hooks of the step.
 *
 * Comments cite the rules of docs/internals/sync-replication.md as "rule 5".
 */
#ifndef CAIRN_CLUSTER_SYNC_SYNC_SHARD_H
#define CAIRN_CLUSTER_SYNC_SYNC_SHARD_H

#include "cluster/sync/sync_state.h"

static inline bool sync_has_bug(const struct cluster *c, unsigned bug)
{
    return (c->sync->bugs & bug) != 0;
}

/* This node's shard has a record that is not marked off, so its master needs a term. */
static inline bool sync_is_active(const struct cluster *c)
{
    return c->sync->own != NULL && c->sync->own->record.mark != SYNC_OFF;
}

/* The record is marked on or stopping, so it outranks the slot map (rule 12). */
static inline bool sync_is_on(const struct cluster *c)
{
    return c->sync->own != NULL && sync_record_is_on(&c->sync->own->record);
}

/* Whether the record names this node as the master of its term. The term may be over. */
static inline bool sync_is_last_master(const struct cluster *c)
{
    return c->sync->own != NULL && strcmp(c->sync->own->record.members[0].node, c->myself->id) == 0;
}

/* Whether this node asks its peers if they can be witnesses. No node does so in a cluster that does not use the mode. */
static inline bool sync_seeks_witnesses(const struct cluster *c)
{
    return c->config.sync_replication || sync_is_active(c);
}

struct sync_member sync_self(const struct cluster *c);
bool sync_is_member(const struct cluster *c);

/* Whether a node of this shard may be elected, as far as the record tells. True if there is no active record. */
bool sync_is_electable(const struct cluster *c, const struct node *n);

/* Whether the node belongs to the shard of this node's record, by its shard id or as a member. False without a record. */
bool sync_in_shard(const struct cluster *c, const struct node *n);

/* Whether this node holds data that no other member has. */
bool sync_is_last_copy(const struct cluster *c);

/* Whether n is a replica of this node that has shown that it cannot keep a record: Redis, or an older version. */
bool sync_is_old_replica(const struct node *n);

/* A message from n has arrived, and shows whether it can keep a record. */
void sync_note_capable(struct cluster *c, struct node *n, bool capable);

/* A node that keeps no record yet makes this one that of its own shard. */
void sync_enter(struct cluster *c, const struct sync_record *record);

/* A master that was rolled back to before its set was created takes up that set again, if the entry is that of the set. */
void sync_resume(struct cluster *c, struct sync_entry *e);

/* Ends this node's term or candidacy, and forgets its plans for the set. */
void sync_stand_down(struct cluster *c, const char *reason);

/* This node leaves its set. It keeps promise and record as a witness does. */
void sync_leave(struct cluster *c);

/* Takes a new copy id, so the node is no member from then on (rule 11). */
void sync_renew_copy(struct cluster *c);

/* A record from this replica's master, or NULL if that has none. Returns NULL if the replica may take its data, or else the reason. */
const char *sync_adopt(struct cluster *c, const struct sync_record *record);

/*
 * A record from a node that this one does not replicate. A master without slots that has that shard's id gives it up, and keeps its keys.
 * Otherwise the shard would wait for it for ever (rule 17).
 */
void sync_on_foreign_record(struct cluster *c, const struct node *sender, const struct sync_record *record);

/* ---- The step (cluster.c) ---- */

void sync_start(struct cluster *c);
void sync_tick(struct cluster *c);

/* After every event and after election_run. It returns at once without a record and without the directive. */
void sync_run(struct cluster *c);

#endif
