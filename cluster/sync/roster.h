/*
 * roster.h - the master of a term changes its record: members join and are dropped, witnesses are replaced (rules 7 to 10, 17, 18).
 */
#ifndef CAIRN_CLUSTER_SYNC_ROSTER_H
#define CAIRN_CLUSTER_SYNC_ROSTER_H

#include "cluster/sync/sync_state.h"

/* Proposes the first record of a term. */
void roster_begin(struct cluster *c, const struct sync_record *first);

/* Notes that the proposed record is stored, and proposes the next one if any is due. It does nothing without a term. */
void roster_run(struct cluster *c);

/* This master holds the term, and a record of that term is stored. */
static inline bool roster_is_leading(const struct cluster *c)
{
    return c->sync->term.phase == TERM_HELD && c->sync->roster.stored.term != 0;
}

static inline bool roster_is_changing(const struct cluster *c)
{
    return c->sync->term.phase == TERM_HELD && sync_record_compare(&c->sync->roster.stored, &c->sync->own->record) != 0;
}

/* The driver's events (sync.h), on a master with a term. roster_join returns NULL, or the reason why the replica cannot join. */
const char *roster_join(struct cluster *c, const struct sync_member *m);
void roster_drop(struct cluster *c, const struct sync_member *m);

/* Fills in the view's `waits`. */
void roster_waits(const struct cluster *c, struct sync_view *view);

/* A master without slots leaves its shard. It marks the record off and sends it once, so that its replicas can follow it. */
void roster_dissolve(struct cluster *c);

#endif
