/*
 * standby_record.h - what the master of an archived run knows of its standby region, which may be promoted without this archive.
 *
 * The file `standby` in the run's folder is replaced as a whole, before the run's text says that the archive has reached a later time:
 *
 *   cairn-standby 2
 *   region <name>                            the master's own
 *   node <port> <TLS port> <heard> <host>    for each standby node. <heard> is `now`, or the unix ms of its last answer; 0: never
 *   unlisted                                 there is a standby, and the master knows none of its addresses
 *   unconfirmed                              at some time it has known no standby node, and could not rule out that there was one
 *   successor <generation> <position> <ms>   by that time the other region was active, with the log up to that position; 0: not known
 *   sum <16 hex>                             XXH3 of all lines before
 *
 * Format 1 has `heard <unix ms>` for all nodes while they are out of contact, and then their addresses as in a backup's settings. Masters
 * without a region write no such file, and neither do those of version 0.8. Earlier versions ignore it.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_STANDBY_RECORD_H
#define CAIRN_PERSISTENCE_TIMELINE_STANDBY_RECORD_H

#include "persistence/archive.h"
#include "persistence/timeline/settings.h"
#include "persistence/timeline/standby_nodes.h"

#define STANDBY_RECORD_FILE "standby"

struct standby_successor {
    uint64_t generation; /* 0: none is known */
    lsn_t position;
    msec_t seen_ms;
};

/* Zeroed is none. */
struct standby_record {
    char region[SETTINGS_REGION_SIZE];
    struct standby_nodes nodes;
    bool is_unlisted, is_unconfirmed;
    bool is_old_cut; /* it has format 1, which knows no successors, and shows a loss of contact */
    struct standby_successor successor;
};

static inline bool standby_record_exists(const struct standby_record *r)
{
    return r->region[0] != '\0';
}

void standby_record_fini(struct standby_record *r); /* leaves it zeroed */

/* The text, and back. ERR_CORRUPT: altered or cut. ERR_INVALID: of a later version. */
void standby_record_format(const struct standby_record *r, struct buf *out);
enum err standby_record_parse(struct slice text, struct standby_record *out) WARN_UNUSED;

/* dir: the log folder of the repository. *out is zeroed if the run has no record, and after an error. */
enum err standby_record_load(struct vfs *vfs, const char *dir, const struct archive_run *run, struct standby_record *out) WARN_UNUSED;
enum err standby_record_save(struct vfs *vfs, const char *dir, const struct archive_run *run, const struct standby_record *r) WARN_UNUSED;

/* Adds the successor to the run's record, if it has one. A position that is known already stays. */
enum err standby_record_add_successor(struct vfs *vfs, const char *dir, const struct archive_run *run,
                                      struct standby_successor successor) WARN_UNUSED;

#endif
