/*
 * stream_idmp.h - idempotent producers (XADD IDMP): which entry a stream made of each recent message of each producer.
 *
 * A record maps a producer id and an idempotent id to an entry's id. It counts for `duration_s` after the time in that id, and each
 * producer keeps its last `size_max` records. Nothing here reads the clock to change anything, so a replay gives the same rows.
 * Functions emit no effects.
 */
#ifndef CAIRN_ENGINE_TYPE_STREAM_STREAM_IDMP_H
#define CAIRN_ENGINE_TYPE_STREAM_STREAM_IDMP_H

#include "engine/type/stream/stream.h"

enum { STREAM_IDMP_DURATION_MAX_S = 86400, STREAM_IDMP_SIZE_MAX = 10000, STREAM_IDMP_AUTO_BYTES = 16 };
enum { STREAM_IDMP_DURATION_S = 100, STREAM_IDMP_SIZE = 100 }; /* Redis' defaults */

struct stream_idmp_record {
    struct slice producer, message; /* the producer id and the idempotent id */
    struct stream_id id;
};

/* ERR_NOT_FOUND: the stream has never had settings or records. */
enum err stream_idmp_get(struct txn *t, struct obj *o, struct stream_idmp_row *out) WARN_UNUSED;
void stream_idmp_save(struct txn *t, struct obj *o, const struct stream_idmp_row *row);

bool stream_idmp_has_expired(const struct stream_idmp_row *settings, struct stream_id id, uint64_t now_ms);

/* Sets record->id. ERR_NOT_FOUND: there is no such record, or it has expired. */
enum err stream_idmp_find(struct txn *t, struct obj *o, const struct stream_idmp_row *settings,
                          struct stream_idmp_record *record) WARN_UNUSED;
/* Adds or replaces a record, and removes what it displaces: its producer's oldest one, and a few that had expired at its time. */
enum err stream_idmp_put(struct txn *t, struct obj *o, const struct stream_idmp_row *settings,
                         const struct stream_idmp_record *record) WARN_UNUSED;
/* Reads what stream_idmp_put will need, so that ERR_COLD or a read error comes before the first change. */
enum err stream_idmp_warm(struct txn *t, struct obj *o, const struct stream_idmp_row *settings,
                          const struct stream_idmp_record *record) WARN_UNUSED;
enum err stream_idmp_clear(struct txn *t, struct obj *o) WARN_UNUSED;
/* The records that have not expired, and their producers. Reads all of them. */
enum err stream_idmp_count(struct txn *t, struct obj *o, const struct stream_idmp_row *settings, uint64_t *producers,
                           uint64_t *records) WARN_UNUSED;

/* The name of a record's row by time, which is also the name of its part (stream_part.h). parse borrows; false: it is no such name. */
void stream_idmp_name(const struct stream_idmp_record *record, struct buf *out);
bool stream_idmp_parse(struct slice name, struct stream_idmp_record *out);

/* The idempotent id that IDMPAUTO derives from an entry's fields and values. It is Redis' own, as records come over from there. */
void stream_idmp_auto(const struct slice *words, size_t count, uint8_t out[STREAM_IDMP_AUTO_BYTES]);

#endif
