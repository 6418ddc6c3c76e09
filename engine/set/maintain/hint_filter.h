/*
 * hint_filter.h - deletes the expiry hints that a compaction finds beside a record with another time.
 *
 * Keys whose expiry is renewed often leave a hint each time. This removes them without a read or a write of its own, and leaves only the
 * rest to hint_pruner.c. Pass it to the store as store_options.filter.
 */
#ifndef CAIRN_ENGINE_SET_MAINTAIN_HINT_FILTER_H
#define CAIRN_ENGINE_SET_MAINTAIN_HINT_FILTER_H

#include "engine/store/row_filter.h"

extern const struct row_filter hint_filter;

#endif
