/*
 * ids.h - the IDs of BIG collections. No ID is given out twice, not even after a crash. Any thread may call these functions.
 */
#ifndef CAIRN_ENGINE_SET_SLOT_IDS_H
#define CAIRN_ENGINE_SET_SLOT_IDS_H

#include "engine/store/store.h"

struct ids;

enum err ids_open(struct store *store, struct ids **out) WARN_UNUSED;
void ids_close(struct ids *ids); /* accepts NULL */

/* Returns a new ID. The process ends if the store refuses to save a new limit. */
uint64_t ids_next(struct ids *ids);

/* All IDs given out so far are below this limit. */
uint64_t ids_limit(struct ids *ids);

/* IDs below the limit are another node's from now on. */
enum err ids_pass(struct ids *ids, uint64_t limit) WARN_UNUSED;

/* Whether no ID was ever given out, so that the store has no BIG records. */
bool ids_are_unused(const struct ids *ids);

#endif
