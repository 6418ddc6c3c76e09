/*
 * spool_block.h - spooled memory for a library that allocates by itself, and so cannot use `struct buf`.
 *
 * The library's blocks have no budget, because nothing says which of them are planned for and which are not. Instead a long block becomes
 * a file of the spool (spool.h) only if the process is near a limit, or if the block takes more than an eighth of that limit.
 * Any thread may call anything.
 */
#ifndef CAIRN_BASE_SPOOL_BLOCK_H
#define CAIRN_BASE_SPOOL_BLOCK_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

enum {
    SPOOL_BLOCKS_MAX = 4096, /* each is a mapping, of which Linux allows a process 65,530 */
    SPOOL_BLOCK_ALIGNMENT = 4096,
};

/*
 * The limit on the anonymous memory of the process. There is none at first. A lasting block would stay slow after the shortage has ended,
 * so its limit is at least three quarters of the memory of the machine or the container.
 */
void spool_block_set_limit(uint64_t bytes);

/* Returns NULL if the caller should use malloc: the block fits below the limit, or no file can be made. */
void *spool_block_new(size_t bytes, bool is_lasting);

/* Rules out most other pointers without a call. */
static inline bool spool_block_is_possible(const void *pointer)
{
    return (uintptr_t)pointer % SPOOL_BLOCK_ALIGNMENT == 0 && pointer != NULL;
}

/* Both accept any pointer. For one that is not a spooled block they return 0 and false. */
size_t spool_block_size(const void *pointer);
bool spool_block_free(void *pointer);

/* How many blocks have been spooled since the start. */
uint64_t spool_blocks_made(void);

#ifdef __cplusplus
}
#endif

#endif
