/*
 * image.h - the store of all databases as a crash now would leave it, taken while commands go on.
 *
 *     ... the log is held from set_floor on ...
 *     TRY(set_image_take(set, dir, &floor));    dir is a store
 *     ... the log from before floor to any later position goes with it ...
 *
 * With that log it is a data folder that was left by a crash at that position: the next start replays it.
 * Threads: any that may wait for the disk and holds no slot.
 */
#ifndef CAIRN_ENGINE_SET_COPY_IMAGE_H
#define CAIRN_ENGINE_SET_COPY_IMAGE_H

#include "base/err.h"
#include "base/types.h"

struct set;

/*
 * Links the store's files into dir, which exists and is empty. *floor: every later effect may be missing in them. What was linked before
 * a failure stays for the caller to remove.
 */
enum err set_image_take(struct set *s, const char *dir, lsn_t *floor) WARN_UNUSED;

#endif
