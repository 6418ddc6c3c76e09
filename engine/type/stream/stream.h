/*
 * stream.h - streams: entries by id.
 *
 * A stream is always BIG: each entry is a row, in the order of ids (stream_row.h), read from memory where it is there
 * (engine/set/object/ordered.c). It may be empty, and lives on then. obj_count is the number of entries. Groups: stream_group.h.
 */
#ifndef CAIRN_ENGINE_TYPE_STREAM_STREAM_H
#define CAIRN_ENGINE_TYPE_STREAM_STREAM_H

#include "base/buf.h"
#include "base/err.h"
#include "engine/set/txn/txn.h"
#include "engine/type/stream/stream_id.h"
#include "engine/type/stream/stream_row.h"

/* A new stream for a key that txn_write has just found absent. ERR_COLD as any look-up. */
enum err stream_create(struct txn *t, struct slice key, struct obj **out) WARN_UNUSED;

/* The record's part; setting it says that the object has changed. */
struct stream_head stream_head_get(const struct obj *o);
void stream_head_set(struct txn *t, struct obj *o, const struct stream_head *head);

/* An entry behind all others: id > head.last. run: fields and values as stream_fields_write made it. */
void stream_append(struct txn *t, struct obj *o, struct stream_id id, struct slice run);
void stream_fields_write(struct buf *run, const struct slice *words, size_t count);

/* ERR_NOT_FOUND: there is no such entry. run borrows until the next look-up. */
enum err stream_get(struct txn *t, struct obj *o, struct stream_id id, struct slice *run) WARN_UNUSED;

/* Removes entries; *removed: how many there were. */
enum err stream_delete(struct txn *t, struct obj *o, const struct stream_id *ids, size_t count, uint64_t *removed) WARN_UNUSED;

/* The first and the last entry; ERR_NOT_FOUND: the stream is empty. */
enum err stream_edge(struct txn *t, struct obj *o, bool last, struct stream_id *id) WARN_UNUSED;

/*
 * Entries from `from` to `to`, both included; reverse: from `to` down to `from`. Usage as any walk (txn.h); the walk must stay where it is.
 */
struct stream_walk {
    struct stream_id id;
    struct slice run; /* the rest is private */
    struct stream_id end, last;
    struct stream_name from;
    struct txn_cursor cursor;
    bool open, done;
};
enum err stream_walk_begin(struct txn *t, struct obj *o, struct stream_id from, struct stream_id to, bool reverse,
                           struct stream_walk *w) WARN_UNUSED;
enum err stream_walk_next(struct stream_walk *w) WARN_UNUSED;
void stream_walk_end(struct stream_walk *w);

/* ---- Trimming ---- */

/* What becomes of groups that still need an entry which is about to go. */
enum stream_refs_rule {
    STREAM_REFS_KEEP,   /* it stays pending there */
    STREAM_REFS_DELETE, /* it is no longer pending there */
    STREAM_REFS_ACKED,  /* it does not go */
};

struct stream_node_limits {
    uint64_t entries, bytes; /* stream-node-max-entries and -bytes; 0: no limit */
};

struct stream_trim {
    enum { STREAM_TRIM_NONE, STREAM_TRIM_MAXLEN, STREAM_TRIM_MINID } by;
    bool approximate;    /* only whole nodes, as Redis has them */
    struct stream_node_limits node;
    uint64_t limit;      /* of removed entries, if approximate; 0: none */
    uint64_t length_max;
    struct stream_id id_min;
    enum stream_refs_rule refs;
};

/*
 * Reads what trimming is about to remove once `more` entries were added, so that a disk that is needed is noticed now. ERR_INVALID: the
 * effects of the trim would not fit into the log's frame.
 */
enum err stream_trim_warm(struct txn *t, struct obj *o, const struct stream_trim *trim, uint64_t more) WARN_UNUSED;
/* A read error leaves a valid stream from which *removed entries are gone. The caller must log that. */
enum err stream_trim(struct txn *t, struct obj *o, const struct stream_trim *trim, uint64_t *removed) WARN_UNUSED;
/* For tests: lowers the number of entries from which a trim deletes them as one range, in the whole process. 0 restores it. */
void stream_trim_set_range_least(uint64_t entries);

#endif
