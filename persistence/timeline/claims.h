/*
 * claims.h - which master of a cluster owned each slot at a moment, according to the notes of the archived runs.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_CLAIMS_H
#define CAIRN_PERSISTENCE_TIMELINE_CLAIMS_H

#include "persistence/timeline/catalog.h"
#include "persistence/timeline/lack.h"

enum { SLOT_IMPORTERS_MAX = 4 }; /* each interrupted resharding may leave one */

/* Histories, by slot; CATALOG_NONE: none. */
struct slot_owners {
    size_t owner[SLOTS];
    size_t importers[SLOT_IMPORTERS_MAX][SLOTS]; /* they have those keys of the slot that were moved already */
    bool is_open[SLOTS];                         /* false: the owner has given up the move to these importers */
    msec_t owner_until_ms[SLOTS];                /* the owner's later log deletes keys that an importer has not archived; INT64_MAX: no */
};

struct claims;

struct claims *claims_new(const struct catalog *c, size_t owner);
void claims_free(struct claims *c);

/*
 * time_ms: at or after the backup; INT64_MAX: the last owner of each slot, wherever its archive ends. Adds a lack for each slot
 * whose owner's archive does not reach that moment. The result is valid until the next call.
 */
const struct slot_owners *claims_at(struct claims *c, const struct catalog_backup *b, msec_t time_ms, struct lacks *lacks);

#endif
