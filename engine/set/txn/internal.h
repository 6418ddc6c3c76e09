/*
 * internal.h - what the higher layers of the working set may ask of transactions beyond txn.h.
 */
#ifndef CAIRN_ENGINE_SET_TXN_INTERNAL_H
#define CAIRN_ENGINE_SET_TXN_INTERNAL_H

#include "engine/set/txn/txn.h"
#include "engine/set/writer/writer.h"

/* txn.c: the state that all transactions share. It lies after the writer's, and is zeroed at first. */
extern const size_t TXNS_BYTES;
void txns_init(struct set *s);

struct txns_figures {
    uint64_t expired, freed_later;
};
struct txns_figures txns_figures(struct set *s);

struct account *txn_account_of(struct txn *t);
struct space *txn_space(const struct txn *t);  /* of the selected database; NULL until that is first written */
void txn_count_expired(struct txn *t);         /* it has deleted a key because of its time */
void load_admit(struct txn *t, struct obj *o); /* into its slot of the selected database, which is locked and lacks it */

/* flush.c */
int64_t set_stop_world(struct set *s); /* `pass`, then all slots. Returns when commands began to wait, in monotonic microseconds */
void set_go_on(struct set *s);

/* events.c: reports keys that were deleted without a transaction, with their slots locked. */
void set_report_dropped(struct set *s, const struct slice *keys, size_t count);

/* rename.c: whether some key of the database may have its rows in the range of another slot. True if that cannot be read. */
bool rename_crossed_slots(struct set *s, struct space *space);

/* rows.c: the family that has the rows of o */
struct family *family_of(struct txn *t, const struct obj *o);

/* ranks.c: one step of rank_tree_build for the key. ERR_NOT_FOUND: it needs no rank counts, or cannot get them now. */
enum err txn_build_ranks(struct txn *t, struct slice key, uint64_t most, bool *done) WARN_UNUSED;

/* preload.c, with the slot of the selected database locked */
enum err preload_key(struct txn *t, slot_t number, struct slice key, enum store_tier tier, struct obj **out, struct txn_preloaded *done);
void preload_start_reads(struct txn *t, slot_t number, const struct slice *keys, size_t count); /* of the disk; loads nothing */

#endif
