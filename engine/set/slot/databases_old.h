/*
 * databases_old.h - the order of databases as stores of earlier versions have it, where the stage of a full sync was the databases
 * behind those that the setting `databases` allowed.
 */
#ifndef CAIRN_ENGINE_SET_SLOT_DATABASES_OLD_H
#define CAIRN_ENGINE_SET_SLOT_DATABASES_OLD_H

#include "base/err.h"
#include "base/types.h"

struct store;

/*
 * uids: SET_DATABASES_MAX numbers of families, each database's. Drops families that are surely what a full sync left on the stage.
 * log_first: no database needs what lies before it. A new store has every database at its own number.
 */
enum err databases_old_load(struct store *store, lsn_t log_first, uint16_t *uids, lsn_t *swapped_at) WARN_UNUSED;

#endif
