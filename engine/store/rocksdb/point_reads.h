/*
 * point_reads.h - how one thread's point reads reach the disk. Other folders get these functions through engine/store/store.h.
 */
#ifndef CAIRN_ENGINE_STORE_ROCKSDB_POINT_READS_H
#define CAIRN_ENGINE_STORE_ROCKSDB_POINT_READS_H

#include <stddef.h>

/*
 * A STORE_NEAR look-up that the page cache cannot answer has started the disk on the missing block (Linux 5.9 and later). So one thread
 * can have many reads under way.
 *
 * Between store_gather_begin and store_gather_end this thread's STORE_NEAR look-ups read nothing: they note the block that they lack and
 * end with ERR_COLD. store_gather_read reads all noted blocks at once and waits for them. The same look-ups then find them, and may note
 * further ones. store_gather_wanted: a look-up since the last call lacked a block that the next store_gather_read will bring.
 */
void store_gather_begin(void);
bool store_gather_wanted(void);
size_t store_gather_read(void); /* returns how many blocks the page cache lacked */
void store_gather_end(void);
bool store_is_gathering(void); /* this thread */

/* Like cursor_announce_long_reads, for this thread's store_get, until `announce` is NULL again. No cursor may be used meanwhile. */
void store_announce_long_reads(void *context, void (*announce)(void *context, size_t bytes));

#endif
