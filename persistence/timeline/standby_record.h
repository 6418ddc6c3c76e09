/*
 * standby_record.h - what the master of an archived run knows of its standby region, which may be promoted without this archive.
 *
 * The file `standby` in the run's folder is replaced as a whole, before the run's text says that the archive has reached a later time:
 *
 *   cairn-standby 1
 *   region <name>                    the master's own
 *   heard <unix ms>                  only while out of contact: when most of the standby had last answered in this generation; 0: never
 *   standby-node <host>:<port>       for each standby node, as in the settings of a backup (settings.h)
 *   standby-node-tls <host>:<port>
 *   sum <16 hex>                     XXH3 of all lines before
 *
 * Runs of masters without a standby have no such file, and neither have those of version 0.8. Earlier versions ignore it.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_STANDBY_RECORD_H
#define CAIRN_PERSISTENCE_TIMELINE_STANDBY_RECORD_H

#include "persistence/archive.h"
#include "persistence/timeline/settings.h"

#define STANDBY_RECORD_FILE "standby"
#define STANDBY_IN_CONTACT INT64_MAX

struct standby_record {
    char region[SETTINGS_REGION_SIZE];
    msec_t heard_ms;  /* or STANDBY_IN_CONTACT */
    struct buf nodes; /* the lines with the addresses */
};

static inline void standby_record_fini(struct standby_record *r)
{
    buf_free(&r->nodes);
    *r = (struct standby_record){};
}

/* The text, and back. ERR_CORRUPT: altered or cut. ERR_INVALID: of a later version. */
void standby_record_format(const struct standby_record *r, struct buf *out);
enum err standby_record_parse(struct slice text, struct standby_record *out) WARN_UNUSED;

/* dir: the log folder of the repository. ERR_NOT_FOUND: the run has no record. *out is unchanged after an error. */
enum err standby_record_load(struct vfs *vfs, const char *dir, const struct archive_run *run, struct standby_record *out) WARN_UNUSED;
enum err standby_record_save(struct vfs *vfs, const char *dir, const struct archive_run *run, const struct standby_record *r) WARN_UNUSED;

#endif
