/*
 * syncset.h - the record of a shard's in-sync set (docs/internals/sync-replication.md), and its text form.
 *
 * A record is a plain value of fixed size. Nothing here needs a struct cluster, so servers outside a cluster use it too.
 *
 * The text is one word, the same in nodes.conf, on the bus and on the replication link:
 *
 *     shard:origin:term:serial:mark:node.copy+node.copy:witness+witness+witness
 */
#ifndef CAIRN_CLUSTER_MODEL_SYNCSET_H
#define CAIRN_CLUSTER_MODEL_SYNCSET_H

#include "base/buf.h"
#include "base/err.h"
#include "base/slice.h"

enum {
    SYNC_ID_SIZE = 40,      /* a node id or a shard id: characters of [0-9a-z] */
    SYNC_MEMBERS_MAX = 8,   /* the master included; further replicas stay asynchronous */
    SYNC_WITNESSES_MAX = 8, /* seven, and one more while a witness is being replaced */
    SYNC_TEXT_MAX = 1024,   /* the text of a record is shorter than this */
    SYNC_LEASE_MAX_MS = 1000,
};

/* Terms and serials beyond this are damage: there must be room to go on counting. */
#define SYNC_TERM_MAX (UINT64_MAX / 4)

enum sync_state {
    SYNC_OFF,      /* no record, or the last record of a shard that has turned the mode off */
    SYNC_STARTING, /* replies wait as in SYNC_ON, but a replica without a record could still be elected */
    SYNC_ON,
    SYNC_STOPPING, /* only as a record's mark: all rules of SYNC_ON hold, and the next record will be marked off (rule 18) */
};

/* One copy of the shard's data. A node that may have lost data has a new copy id, and so is another member. */
struct sync_member {
    char node[SYNC_ID_SIZE + 1];
    uint64_t copy;
};

struct sync_record {
    char shard[SYNC_ID_SIZE + 1];
    /*
     * Random, chosen each time the mode is turned on. Two nodes that both believe they are the shard's master can each create a first
     * record. The terms of these two sets have nothing to do with each other and must never be compared.
     */
    uint64_t origin;
    uint64_t term; /* from 1; 0: there is no record, and all other fields are zero */
    uint64_t serial;
    enum sync_state mark;
    unsigned member_count, witness_count;         /* at least 1 each */
    struct sync_member members[SYNC_MEMBERS_MAX]; /* the first is the master of this term; no node appears twice */
    char witnesses[SYNC_WITNESSES_MAX][SYNC_ID_SIZE + 1];
};

/* Fills in a member. False if `node` is no node id. */
bool sync_member_set(struct sync_member *m, struct slice node, uint64_t copy) WARN_UNUSED;
bool sync_member_equal(const struct sync_member *a, const struct sync_member *b);

/* The first record of a set: term 1, marked SYNC_STARTING, with `master` as its only member and witness. */
void sync_record_init(struct sync_record *r, const char *shard, uint64_t origin, const struct sync_member *master);

/* The master of a term has committed its log up to a position, and so has synced it too. All zero: nothing is known. */
struct sync_commit {
    uint64_t term_id; /* the record's origin plus the term, because the terms of every set begin at 1 */
    uint64_t position;
};

/* Whether both are records of one set: the same shard and origin. Only then can they be compared. */
bool sync_record_same_set(const struct sync_record *a, const struct sync_record *b);

/* By (term, serial): negative if a is older than b, 0 if they are the same version, positive if a is newer. */
int sync_record_compare(const struct sync_record *a, const struct sync_record *b);

/* Whether this node with this copy id is a member. */
bool sync_record_has(const struct sync_record *r, const struct sync_member *m);

/* The member with this node id, whatever its copy id; NULL if there is none. */
const struct sync_member *sync_record_find(const struct sync_record *r, const char *node);

bool sync_record_has_witness(const struct sync_record *r, const char *node);

/* Whether the rules of SYNC_ON hold under this record. */
static inline bool sync_record_is_on(const struct sync_record *r)
{
    return r->mark == SYNC_ON || r->mark == SYNC_STOPPING;
}

/*
 * Changes. None of them touches term or serial. Adding a member replaces another copy of the same node. Adding returns false if the list
 * is full. Removing what is not in the list does nothing.
 */
bool sync_record_add(struct sync_record *r, const struct sync_member *m);
void sync_record_remove(struct sync_record *r, const char *node);
bool sync_record_add_witness(struct sync_record *r, const char *node);
void sync_record_remove_witness(struct sync_record *r, const char *node);

/* The first record of a new term: the same sets, serial 0, and the member `master` in the first place. */
void sync_record_begin_term(struct sync_record *r, uint64_t term, const char *master);

/* Appends the text of a record whose term is not 0. */
void sync_record_print(const struct sync_record *r, struct buf *out);

/* Reads outside bytes. False if they are not the text of a valid record; then *out is unchanged. */
bool sync_record_parse(struct slice text, struct sync_record *out) WARN_UNUSED;

/* "off", "starting", "on" or "stopping". */
const char *sync_state_name(enum sync_state state);

#endif
