/*
 * listing.h - the names and sizes of the files of a repository, in a folder or a bucket, as push and pull compare them.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_MAINTAIN_LISTING_H
#define CAIRN_TOOLS_SNAPSHOT_MAINTAIN_LISTING_H

#include "base/buf.h"
#include "base/types.h"

enum { OBJECT_NAME_BYTES = 160 };

/* In the order in which they are sent. */
enum kind {
    KIND_DELETION, /* deleted/<16 hex> (prune_guard.h), which only grows and is never deleted */
    KIND_FILE,     /* files/<2>/<id>.<sum> */
    KIND_SEGMENT,  /* log/<run>/<segment> */
    KIND_HISTORY,  /* log/<run>/history, and log/<run>/notes and log/<run>/stopped, which change */
    KIND_RUN,      /* log/<run>.run, which changes */
    KIND_MANIFEST, /* snapshots/<name> */
    KIND_NONE,
};

struct object {
    char name[OBJECT_NAME_BYTES];
    enum kind kind;
    uint64_t bytes;
    struct buf text; /* of a run, once it has been read */
    bool refused;    /* it is damaged or incomplete, and was not copied */
};

struct listing {
    struct object *all;
    size_t count;
    bool marked; /* there is a mark */
};

/* `context` is a listing, which must be sorted after its last name. Names that do not belong to a repository are ignored. */
void listing_add(void *context, const char *name, uint64_t bytes);
void listing_sort(struct listing *o);
void listing_free(struct listing *o);

/* The object with the kind and name of `key`, or NULL. */
const struct object *listing_find(const struct listing *o, const struct object *key);

/* The last segment of the run to which the object belongs. Such names sort by their position, and the name is "" if there is none. */
const struct object *listing_last_segment(const struct listing *side, const struct object *of_run);

/* The last segment of the same run that sorts before `segment`. Its name is "" if there is none. */
const struct object *listing_segment_before(const struct listing *side, const struct object *segment);

/* The file of the same run whose name ends with `suffix`, such as ".run" or "/history", or NULL. */
const struct object *listing_of_run(const struct listing *side, const struct object *of_run, const char *suffix);

/* Marks all files of the run to which the object belongs as refused. */
void listing_refuse_run(struct listing *side, const struct object *of_run);

/* The last part of the object's name. */
const char *listing_base_name(const struct object *o);

bool listing_is_notes(const struct object *o);

/* Only some runs have a record such as that of a clean stop (persistence/archive.h), and an earlier version does not copy it. */
bool listing_is_end_record(const struct object *o);

/* The position at which a segment begins. */
lsn_t listing_position(const struct object *segment);

#endif
