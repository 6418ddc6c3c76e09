/*
 * sync_pair.h - the in-sync set of servers outside a cluster (docs/internals/sync-replication.md, rule 20).
 *
 * There are no witnesses and no elections. The set only grows, so the master waits for every node that could replace it, until an operator
 * resets the set on one survivor. A master keeps its term across restarts: then the term of a reset outranks the replaced master for good.
 *
 * Pure. It takes the events of cluster/sync/sync.h and gives the same view as the cluster core. After each call the caller saves the text
 * if it has changed, and only then acts on the view or the answer.
 */
#ifndef CAIRN_SERVER_REPLICATION_SYNC_SYNC_PAIR_H
#define CAIRN_SERVER_REPLICATION_SYNC_SYNC_PAIR_H

#include "cluster/sync/sync.h"

enum { SYNC_PAIR_TEXT_MAX = SYNC_TEXT_MAX + 64 };

struct sync_pair {
    struct sync_member self;
    struct sync_record record; /* term 0: none. Its term is this node's promise */
    bool is_master;
    unsigned min_copies;
};

/* The file `syncset`: "node <id>" and "record <text>", a line each. The copy id is kept with the log. False: damaged, *p is unchanged. */
void sync_pair_print(const struct sync_pair *p, struct buf *out);
bool sync_pair_parse(struct slice text, struct sync_pair *p) WARN_UNUSED;

void sync_pair_view(const struct sync_pair *p, struct sync_view *out);

bool sync_pair_is_on(const struct sync_pair *p);
bool sync_pair_has_term(const struct sync_pair *p);

/* On a master whose mode is off. shard, origin: random; a record that was marked off keeps its own, so that its replicas know it again. */
void sync_pair_turn_on(struct sync_pair *p, const char *shard, uint64_t origin);

/* Ends the state `starting` if there are enough copies now. */
void sync_pair_set_min_copies(struct sync_pair *p, unsigned min_copies);

/*
 * NULL if the event is accepted, else the reason. operator_chose: the operator has named this master, and this node has no data from it
 * yet; only then may a member move to another set. SYNC_EVENT_RESET changes the record only: the caller waits for the lease first.
 */
const char *sync_pair_step(struct sync_pair *p, const struct sync_event *event, bool operator_chose) WARN_UNUSED;

/* FAILOVER: this member takes a new term with itself and the former master. NULL, or the reason why not. */
const char *sync_pair_take_over(struct sync_pair *p) WARN_UNUSED;

#endif
