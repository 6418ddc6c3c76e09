/*
 * spool_block.c - see spool_block.h. The blocks are kept in the order of their addresses, because most look-ups are for other pointers.
 */
#include "base/spool_block.h"

#include "base/machine.h"
#include "base/spool.h"

#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

enum {
    LONGEST_PART = 8, /* of the limit */
    COPIES = 4,       /* of a block for which there must be room, because the library's caller makes some that cannot be spooled */
};

static atomic_uint_fast64_t limit = UINT64_MAX, lasting_limit = UINT64_MAX, made;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards the next two; a leaf */
static atomic_size_t count;                              /* read without the lock too */
static struct buf blocks[SPOOL_BLOCKS_MAX];

void spool_block_set_limit(uint64_t bytes)
{
    uint64_t danger = machine_here().memory_bytes / 4 * 3;

    atomic_store(&limit, bytes);
    atomic_store(&lasting_limit, bytes > danger ? bytes : danger);
}

uint64_t spool_blocks_made(void)
{
    return atomic_load(&made);
}

/* Under the lock: the number of blocks at lower addresses. */
static size_t place_of(const void *pointer)
{
    size_t low = 0, high = count;

    while (low < high) {
        size_t middle = (low + high) / 2;

        if ((uintptr_t)blocks[middle].data < (uintptr_t)pointer)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool add(const struct buf *block)
{
    bool has_room;

    pthread_mutex_lock(&lock);
    has_room = count < SPOOL_BLOCKS_MAX;
    if (has_room) {
        size_t at = place_of(block->data);

        memmove(blocks + at + 1, blocks + at, (count++ - at) * sizeof *blocks);
        blocks[at] = *block;
    }
    pthread_mutex_unlock(&lock);
    return has_room;
}

/* Returns an empty buffer if the pointer is not a block. */
static struct buf find(const void *pointer, bool removes)
{
    struct buf block = {0};
    size_t at;

    if (count == 0)
        return block;
    pthread_mutex_lock(&lock);
    at = place_of(pointer);
    if (at < count && blocks[at].data == pointer) {
        block = blocks[at];
        if (removes)
            memmove(blocks + at, blocks + at + 1, (--count - at) * sizeof *blocks);
    }
    pthread_mutex_unlock(&lock);
    return block;
}

/*
 * A block that takes a large part of the limit is always spooled. The kernel counts a page only once it is written, so several threads
 * could otherwise each find room for such a block at the same time.
 */
static bool fits_in_memory(size_t bytes, uint64_t most)
{
    return bytes <= most / LONGEST_PART && machine_resident().anonymous_bytes + COPIES * bytes <= most;
}

void *spool_block_new(size_t bytes, bool is_lasting)
{
    uint64_t most = atomic_load(is_lasting ? &lasting_limit : &limit);
    struct buf block;

    if (count == SPOOL_BLOCKS_MAX || fits_in_memory(bytes, most) || !spool_make_file(&block, bytes))
        return NULL;
    if (!add(&block)) {
        buf_free(&block);
        return NULL;
    }
    atomic_fetch_add(&made, 1);
    return block.data;
}

size_t spool_block_size(const void *pointer)
{
    return find(pointer, false).capacity;
}

bool spool_block_free(void *pointer)
{
    struct buf block = find(pointer, true);

    if (block.data == NULL)
        return false;
    spool_free_file(&block);
    return true;
}
