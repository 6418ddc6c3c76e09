/*
 * archive_notes.h - what a restore must know about an archived run besides its frames: who wrote it, and which slots it had when.
 *
 * The file `notes` in the run's folder is replaced as a whole, before the run's text says that the archive has reached a later time:
 *
 *   cairn-notes 1                 2 if it has a `group` line, 3 if it has a `generation` line, 4 if it has a `confirmed` line
 *   started <unix ms>             the server was the master of this history from this time on, at the latest
 *   stepped-down yes|no           it has become a replica since
 *   interval <seconds>            how often it archives
 *   generation <n> <unix ms>      with regions: struct archive_generation
 *   confirmed <unix ms>           it has removed its standby region, or has found that a promotion was undone
 *   group <40 hex>                in a replica group: its id. Such notes have none of the next three lines
 *   node <40 hex>                 in a cluster: its node id
 *   peer <40 hex>                 for each other node that it knew while it had slots
 *   slots <from ms> <time ms> <epoch> <state> <first> <last>      in the order in which they happened
 *   sum <16 hex>                  XXH3 of all lines before
 *
 * A `slots` line puts a range of slots into a state at <time>. If the change was noticed late, as after a crash, it happened at an
 * unknown moment between <from> and <time>; otherwise the two are equal. Every slot begins in the state "none". A line that repeats "owned"
 * with a higher epoch and two equal times only raises the epoch, for all slots. Runs that older versions wrote have no notes, and older
 * versions ignore the file.
 */
#ifndef CAIRN_PERSISTENCE_ARCHIVE_NOTES_H
#define CAIRN_PERSISTENCE_ARCHIVE_NOTES_H

#include "persistence/archive.h"

#define ARCHIVE_NOTES_FILE "notes"

enum { ARCHIVE_NODE_ID_BYTES = 40, ARCHIVE_PEERS_MAX = 16384, ARCHIVE_CHANGES_MAX = 1 << 18 };

enum archive_slot_state { ARCHIVE_SLOT_NONE, ARCHIVE_SLOT_OWNED, ARCHIVE_SLOT_MIGRATING, ARCHIVE_SLOT_IMPORTING, ARCHIVE_SLOT_STATES };

struct archive_change {
    msec_t from_ms, time_ms;
    uint64_t epoch; /* the node's configuration epoch: of two nodes that claim a slot, the one with the higher epoch owns it */
    slot_t first, last;
    uint8_t state; /* enum archive_slot_state */
};

struct archive_changes {
    struct archive_change *all;
    size_t count, room;
};

/* The generation in which a node served in the active region (docs/internals/regions.md). */
struct archive_generation {
    uint64_t number; /* 0: there were no regions */
    msec_t since_ms; /* it had begun by this time */
    /* At this time the region had no standby node that might have been promoted, so earlier promotions are void. 0: not known. */
    msec_t confirmed_ms;
};

/*
 * A master that cannot rule out a standby has this time, which voids no promotion. Version 0.8 recorded 0, even after a removal. It is
 * saved in the run's standby record, so that version 0.8 can still read the notes.
 */
enum { ARCHIVE_CONFIRMED_NEVER = 1 };

/* Zeroed is empty. */
struct archive_notes {
    msec_t started_ms;
    bool stepped_down;
    struct archive_generation generation;
    uint32_t interval_s;                   /* 0: not known */
    char group[ARCHIVE_NODE_ID_BYTES + 1]; /* "": not in a group */
    char node[ARCHIVE_NODE_ID_BYTES + 1];  /* "": not in a cluster */
    struct buf peers;                      /* ids of ARCHIVE_NODE_ID_BYTES each, without separators */
    struct archive_changes changes;
};

void archive_notes_free(struct archive_notes *n); /* leaves it empty */

void archive_changes_add(struct archive_changes *c, const struct archive_change *change);
/* Adds the changes that turn the states `from` into `to`, with the times and the epoch of `when`. */
void archive_changes_diff(struct archive_changes *c, const uint8_t from[SLOTS], const uint8_t to[SLOTS], const struct archive_change *when);

static inline void archive_change_apply(const struct archive_change *change, uint8_t states[SLOTS])
{
    memset(states + change->first, change->state, (size_t)change->last - change->first + 1);
}

/* The states after all the changes. */
static inline void archive_changes_end(const struct archive_changes *c, uint8_t states[SLOTS])
{
    memset(states, ARCHIVE_SLOT_NONE, SLOTS);
    for (size_t i = 0; i < c->count; i++)
        archive_change_apply(&c->all[i], states);
}

/* The text, and back. ERR_CORRUPT: altered or cut. ERR_INVALID: of a later version. */
void archive_notes_format(const struct archive_notes *n, struct buf *out);
enum err archive_notes_parse(struct slice text, struct archive_notes *out) WARN_UNUSED;

/* dir: the log folder of the repository. ERR_NOT_FOUND: the run has no notes. */
enum err archive_notes_load(struct vfs *vfs, const char *dir, const struct archive_run *r, struct archive_notes *out) WARN_UNUSED;
enum err archive_notes_save(struct vfs *vfs, const char *dir, const struct archive_run *r, const struct archive_notes *n) WARN_UNUSED;

#endif
