/*
 * placement.c - an extra arena of jemalloc, and calls that bypass the threads' caches. Without jemalloc these are calloc and free.
 */
#include "base/placement.h"

#include "base/check.h"

#include <pthread.h>
#include <stdlib.h>

extern int mallctl(const char *name, void *old, size_t *old_size, void *new, size_t new_size) __attribute__((weak));
extern void *mallocx(size_t size, int flags) __attribute__((weak));
extern void dallocx(void *block, int flags) __attribute__((weak));

/* The flags of mallocx, which are part of jemalloc's binary interface. Its header is not there in every build. */
enum { FLAG_ZERO = 0x40, FLAG_NO_CACHE = 1 << 8, FLAG_ARENA_SHIFT = 20 };

static pthread_once_t once = PTHREAD_ONCE_INIT;
static int flags; /* 0: there is no arena */

static void make_arena(void)
{
    unsigned arena = 0;
    size_t size = sizeof arena;

    if (mallctl != NULL && mallctl("arenas.create", &arena, &size, NULL, 0) == 0)
        flags = (int)((arena + 1) << FLAG_ARENA_SHIFT) | FLAG_NO_CACHE;
}

void *placement_lasting(size_t bytes)
{
    void *block;

    pthread_once(&once, make_arena);
    block = flags != 0 ? mallocx(bytes, flags | FLAG_ZERO) : calloc(1, bytes);
    check(block != NULL);
    return block;
}

void placement_free(void *block)
{
    if (block != NULL && dallocx != NULL)
        dallocx(block, FLAG_NO_CACHE);
    else
        free(block);
}
