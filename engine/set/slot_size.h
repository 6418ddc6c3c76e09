/*
 * slot_size.h - the sizes by which a cluster balances its slots. The code is in slot_figures.c.
 */
#ifndef CAIRN_ENGINE_SET_SLOT_SIZE_H
#define CAIRN_ENGINE_SET_SLOT_SIZE_H

#include "base/types.h"

struct set;

/* Estimates each slot's part of the files, plus its changes that are only in memory. It may read the indexes of files. */
void set_slot_sizes(struct set *s, unsigned db, uint64_t bytes[SLOTS]);

#endif
