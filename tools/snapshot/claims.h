/*
 * claims.h - which master of a cluster owned each slot at a moment, according to the notes of the archived runs.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_CLAIMS_H
#define CAIRN_TOOLS_SNAPSHOT_CLAIMS_H

#include "tools/snapshot/sources.h"

/* Histories, by slot; CATALOG_NONE: none. */
struct slot_owners {
    size_t owner[SLOTS];
    size_t importer[SLOTS]; /* it has those keys of the slot that were moved already */
};

struct claims;

struct claims *claims_new(const struct catalog *c, size_t owner);
void claims_free(struct claims *c);

/*
 * time_ms: at or after the backup; INT64_MAX: the last owner of each slot, wherever its archive ends. ERR_NOT_FOUND, with a text and
 * *failure: the archive of some slot's owner does not reach that moment. The result is valid until the next call.
 */
enum err claims_at(struct claims *c, const struct catalog_backup *b, msec_t time_ms, const struct slot_owners **out,
                   enum sources_failure *failure) WARN_UNUSED;

#endif
