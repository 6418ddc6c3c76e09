/*
 * stream_refs.h - which groups of a stream still need an entry: those that have not got it, and those that have it pending.
 *
 * All groups are read once, at the beginning; then an entry costs a look-up for each of them.
 */
#ifndef CAIRN_ENGINE_TYPE_STREAM_STREAM_REFS_H
#define CAIRN_ENGINE_TYPE_STREAM_STREAM_REFS_H

#include "engine/type/stream/stream_group.h"

struct stream_refs {
    struct stream_group *groups;
    size_t count;
    struct buf names;
};

/* stream_refs_end in any case. */
enum err stream_refs_begin(struct txn *t, struct obj *o, struct stream_refs *r) WARN_UNUSED;
void stream_refs_end(struct stream_refs *r);

/* Whether a group needs the entry, be it there or not. */
enum err stream_refs_needed(struct txn *t, struct obj *o, const struct stream_refs *r, struct stream_id id, bool *out) WARN_UNUSED;

/* The last ID that all groups have got. Every later entry is needed. */
struct stream_id stream_refs_delivered(const struct stream_refs *r);
uint64_t stream_refs_pending(const struct stream_refs *r); /* in all groups together */
/* Moves *last on while the entries after it are pending, but not beyond `to`. That is much quicker than asking about each. */
enum err stream_refs_pass_pending(struct txn *t, struct obj *o, const struct stream_refs *r, struct stream_id to,
                                  struct stream_id *last) WARN_UNUSED;

/* Nothing of it is pending any more; logged as XACK. */
enum err stream_refs_remove(struct txn *t, struct obj *o, struct stream_refs *r, struct stream_id id) WARN_UNUSED;
/* The most that stream_refs_remove logs for so many entries. */
uint64_t stream_refs_log_bytes(const struct obj *o, const struct stream_refs *r, uint64_t entries);
/* Like stream_refs_remove, for one group; *removed: it was pending. */
enum err stream_refs_ack(struct txn *t, struct obj *o, struct stream_group *g, struct stream_id id, bool *removed) WARN_UNUSED;

#endif
