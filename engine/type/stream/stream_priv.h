/*
 * stream_priv.h - what the files of streams ask of each other.
 */
#ifndef CAIRN_ENGINE_TYPE_STREAM_STREAM_PRIV_H
#define CAIRN_ENGINE_TYPE_STREAM_STREAM_PRIV_H

#include "engine/type/stream/stream.h"

/* Bytes of entries come and go: obj_big.spare has those of all. */
void stream_weigh(struct obj *o, uint64_t come, uint64_t gone);

/* Reads all rows whose names begin with the prefix, so that ERR_COLD or a read error comes before the first change. */
enum err stream_rows_warm(struct txn *t, struct obj *o, struct slice prefix) WARN_UNUSED;

/* Removes all rows whose names begin with the prefix. */
enum err stream_rows_remove(struct txn *t, struct obj *o, struct stream_name prefix) WARN_UNUSED;

/* An entry that there is; the caller saves the head. */
void stream_entry_remove(struct txn *t, struct obj *o, struct stream_id id, struct stream_head *head);

#endif
