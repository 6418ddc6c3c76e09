/*
 * holes.c - the list of holes. It belongs to the process, as the file system that RocksDB reads through does.
 *
 * An empty block is all zeros up to its checksum: it has no restart points, and its trailer says "not compressed".
 */
#include "engine/store/rocksdb/holes.h"

#include "base/alloc.h"
#include "base/check.h"
#include "engine/store/rocksdb/block_trailer.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

struct hole {
    struct hole *next;
    char *path;
    uint64_t offset;
    size_t size; /* with the trailer */
    uint32_t checksum;
};

static struct {
    pthread_mutex_t lock;
    struct hole *first;
    bool accepted;
    atomic_size_t count;
} holes = {.lock = PTHREAD_MUTEX_INITIALIZER};

static thread_local bool shown;

static uint32_t checksum_of_zeros(size_t size)
{
    uint8_t *zeros = xcalloc(size + 1, 1);
    uint32_t checksum;

    checksum = block_trailer_checksum(slice_of(zeros, size), 0);
    free(zeros);
    return checksum;
}

bool holes_add(const char *path, uint64_t offset, size_t size)
{
    uint32_t checksum = checksum_of_zeros(size);
    bool is_new;

    pthread_mutex_lock(&holes.lock);
    is_new = atomic_load(&holes.count) < HOLES_MAX;
    for (const struct hole *h = holes.first; h != NULL && is_new; h = h->next)
        is_new = h->offset != offset || strcmp(h->path, path) != 0;
    if (is_new) {
        struct hole *h = xmalloc(sizeof *h);

        *h = (struct hole){holes.first, strdup(path), offset, size + BLOCK_TRAILER_BYTES, checksum};
        check(h->path != NULL);
        holes.first = h;
        atomic_fetch_add(&holes.count, 1);
    }
    pthread_mutex_unlock(&holes.lock);
    return is_new;
}

void holes_accept_all(void)
{
    pthread_mutex_lock(&holes.lock);
    holes.accepted = true;
    pthread_mutex_unlock(&holes.lock);
}

void holes_remove_all(void)
{
    pthread_mutex_lock(&holes.lock);
    while (holes.first != NULL) {
        struct hole *h = holes.first;

        holes.first = h->next;
        free(h->path);
        free(h);
    }
    holes.accepted = false;
    atomic_store(&holes.count, 0);
    pthread_mutex_unlock(&holes.lock);
}

bool holes_show(bool show)
{
    bool before = shown;

    shown = show;
    return before;
}

static void fill(const struct hole *h, uint64_t offset, size_t size, char *bytes)
{
    uint64_t end = h->offset + h->size, checksum_at = end - sizeof h->checksum;

    for (uint64_t at = offset > h->offset ? offset : h->offset; at < end && at < offset + size; at++)
        bytes[at - offset] = (char)(at < checksum_at ? 0 : h->checksum >> 8 * (at - checksum_at) & 0xFF);
}

void holes_fill(const char *path, uint64_t offset, size_t size, char *bytes)
{
    if (__builtin_expect(atomic_load_explicit(&holes.count, memory_order_relaxed) == 0, 1))
        return;
    pthread_mutex_lock(&holes.lock);
    for (const struct hole *h = holes.first; h != NULL && (shown || holes.accepted); h = h->next)
        if (h->offset < offset + size && offset < h->offset + h->size && strcmp(h->path, path) == 0)
            fill(h, offset, size, bytes);
    pthread_mutex_unlock(&holes.lock);
}
