/*
 * graft.h - copies single keys, as rows, from a view of one node to the stage of another. A rewind repairs its keys this way.
 *
 * A key travels as its record (engine/key/record.h) and, if it is BIG, its rows without their slot and id. The destination gives the
 * rows an id of its own. Neither side holds more than a batch of rows in memory, whatever the size of the key.
 *
 *     source                                              destination, after set_checkpoint_place_own
 *     TRY(graft_read_key(r, db, name, &record));          TRY(graft_key(g, db, name, record, lsn));
 *     while ((e = graft_read_row(r, &row)) == OK)         TRY(graft_row(g, &row));
 *                                                         TRY(graft_finish(g));
 *
 * Threads: one user at a time, which may wait for the disk and holds no slot.
 */
#ifndef CAIRN_ENGINE_SET_COPY_GRAFT_H
#define CAIRN_ENGINE_SET_COPY_GRAFT_H

#include "base/err.h"
#include "base/slice.h"
#include "base/types.h"
#include "engine/key/row.h"

struct graft;
struct graft_reader;
struct set;
struct set_view;

struct graft_row {
    enum row_kind kind; /* ROW_ELEMENT, ROW_SCORE or ROW_RANKS */
    struct slice name;  /* the part of the row's key after the id */
    struct slice value;
};

/* ---- The source ---- */

/* Opens a view (view.h), which the reader owns. */
enum err graft_reader_open(struct set *s, struct graft_reader **out) WARN_UNUSED;
void graft_reader_close(struct graft_reader *r); /* accepts NULL */
const struct set_view *graft_reader_view(const struct graft_reader *r);

/*
 * The key's record in the view, borrowed until the next key; empty if the key does not exist. ERR_CLOSED: its database has been replaced
 * since the view was opened.
 */
enum err graft_read_key(struct graft_reader *r, unsigned db, struct slice name, struct slice *record) WARN_UNUSED;
/* The next row of that key, borrowed until the next call. ERR_NOT_FOUND: the end. */
enum err graft_read_row(struct graft_reader *r, struct graft_row *out) WARN_UNUSED;

/* ---- The destination ---- */

/*
 * `db` is the number that a database will have once the stage is committed. No transaction may have used the key on the stage, and each
 * key may be grafted once.
 */
struct graft *graft_new(struct set *s);
void graft_free(struct graft *g); /* accepts NULL */

/* Replaces the key, or deletes it if `record` is empty, and updates the counts. ERR_CORRUPT: the bytes are no record. */
enum err graft_key(struct graft *g, unsigned db, struct slice name, struct slice record, lsn_t last_change) WARN_UNUSED;
/* Adds a row to the last key. ERR_CORRUPT: that key has no rows. */
enum err graft_row(struct graft *g, const struct graft_row *row) WARN_UNUSED;
/* Writes what is still buffered. Call it before set_stage_commit. */
enum err graft_finish(struct graft *g) WARN_UNUSED;

/* Changes a slot's counts on the stage, for an effect that is replayed there. */
void graft_count(struct graft *g, unsigned db, slot_t slot, int64_t keys, int64_t expires);

#endif
