/*
 * spool_medium.c - see spool_medium.h.
 *
 * (1) The size of a block is a power of two, and is the capacity of its buffer.
 * (2) Nothing about a block is stored in the slab, so taking or releasing one never reads the disk.
 * (3) A slab is released with its last block. A buffer that gets no block stays in memory.
 */
#include "base/spool_medium.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/spool.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

enum { SLAB_BLOCKS = 32, SIZES = 9 };
static_assert(SPOOL_MEDIUM_BYTES << (SIZES - 1) == SPOOL_LARGE_BYTES, "the largest block holds any medium buffer");

struct slab {
    struct slab *next;
    struct buf file;
    uint32_t used; /* a bit for each block */
};

static struct {
    atomic_uint_fast64_t budget, memory_bytes, spooled;
    pthread_mutex_t lock;      /* guards the slabs; a leaf */
    struct slab *slabs[SIZES]; /* by the size of their blocks */
} medium = {.budget = UINT64_MAX, .lock = PTHREAD_MUTEX_INITIALIZER};

void spool_medium_set_budget(uint64_t bytes)
{
    atomic_store(&medium.budget, bytes);
}

bool spool_medium_is_crowded(void)
{
    return atomic_load(&medium.memory_bytes) > atomic_load(&medium.budget) / 2;
}

struct spool_medium_figures spool_medium_figures(void)
{
    return (struct spool_medium_figures){atomic_load(&medium.memory_bytes), atomic_load(&medium.spooled)};
}

/* ---- Slabs ---- */

static struct slab **slabs_of(size_t block_bytes)
{
    return &medium.slabs[__builtin_ctzll(block_bytes / SPOOL_MEDIUM_BYTES)];
}

/* Returns NULL if all slabs of this size are full. */
static uint8_t *take_free_block(size_t block_bytes)
{
    uint8_t *block = NULL;

    pthread_mutex_lock(&medium.lock);
    for (struct slab *s = *slabs_of(block_bytes); s != NULL && block == NULL; s = s->next)
        if (s->used != UINT32_MAX) {
            unsigned number = (unsigned)__builtin_ctz(~s->used);

            s->used |= UINT32_C(1) << number;
            block = s->file.data + number * block_bytes;
        }
    pthread_mutex_unlock(&medium.lock);
    return block;
}

/* Returns NULL if the spool cannot make a file. */
static uint8_t *take_block_of_new_slab(size_t block_bytes)
{
    struct buf file;
    struct slab *s;

    if (!spool_make_file(&file, SLAB_BLOCKS * block_bytes))
        return NULL;
    s = xmalloc(sizeof *s);
    pthread_mutex_lock(&medium.lock);
    *s = (struct slab){.next = *slabs_of(block_bytes), .file = file, .used = 1};
    *slabs_of(block_bytes) = s;
    pthread_mutex_unlock(&medium.lock);
    return file.data;
}

static void release_block(const uint8_t *block, size_t block_bytes)
{
    struct slab **link = slabs_of(block_bytes), *s;
    bool is_empty;

    pthread_mutex_lock(&medium.lock);
    while ((s = *link) != NULL && (uintptr_t)block - (uintptr_t)s->file.data >= s->file.capacity)
        link = &s->next;
    check(s != NULL);
    s->used &= ~(UINT32_C(1) << (size_t)(block - s->file.data) / block_bytes);
    is_empty = s->used == 0;
    if (is_empty)
        *link = s->next;
    pthread_mutex_unlock(&medium.lock);
    if (is_empty) {
        buf_free(&s->file);
        free(s);
    }
}

/* ---- Buffers ---- */

void spool_medium_release(struct buf *b)
{
    if (b->place == BUF_IN_SLAB) {
        release_block(b->data, b->capacity);
        return;
    }
    atomic_fetch_sub(&medium.memory_bytes, b->capacity);
    free(b->data);
}

static bool grow_in_slab(struct buf *b, size_t need)
{
    size_t block_bytes = SPOOL_MEDIUM_BYTES;
    uint8_t *block;

    while (block_bytes < need)
        block_bytes *= 2;
    block = take_free_block(block_bytes);
    if (block == NULL)
        block = take_block_of_new_slab(block_bytes);
    if (block == NULL)
        return false;
    atomic_fetch_add(&medium.spooled, b->place != BUF_IN_SLAB);
    buf_move(b, block, block_bytes, BUF_IN_SLAB);
    return true;
}

void spool_medium_grow(struct buf *b, size_t need, size_t wanted)
{
    size_t counted = b->place == BUF_MEDIUM ? b->capacity : 0;

    check(need <= SPOOL_LARGE_BYTES);
    if (atomic_load(&medium.memory_bytes) + wanted - counted > atomic_load(&medium.budget) && grow_in_slab(b, need))
        return;
    atomic_fetch_add(&medium.memory_bytes, wanted);
    buf_move(b, malloc(wanted), wanted, BUF_MEDIUM);
}
