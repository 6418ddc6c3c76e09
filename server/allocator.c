/*
 * allocator.c - jemalloc asks for pages of 2 MB; the process refuses them as a whole until it knows how much memory it may take.
 *
 * Redis must not have them: its fork for a snapshot copies each page that is written meanwhile. Cairn never forks.
 */
#include "server/allocator.h"

#include <stddef.h>
#include <sys/prctl.h>

/*
 * jemalloc reads this when the program begins. Without jemalloc it is nothing but a name. One arena for each core instead of four:
 * each keeps partly used huge pages. (percpu_arena is refused, with a message, where a process may not use all cores.)
 */
extern const char *malloc_conf;
const char *malloc_conf = "thp:always,narenas_ratio:1";

extern int mallctl(const char *name, void *old, size_t *old_size, void *new, size_t new_size) __attribute__((weak));

enum { HUGE_MEMORY_MIN = 1 << 30, HUGE_ARENA_MEMORY_MIN = 128 << 20 };

/* Each arena holds two huge pages even while it is idle, which must be a small part of the memory. */
static bool affords_huge_pages(uint64_t memory)
{
    unsigned arenas = 1;
    size_t size = sizeof arenas;

    if (mallctl != NULL)
        (void)mallctl("opt.narenas", &arenas, &size, NULL, 0);
    return memory >= HUGE_MEMORY_MIN && memory / HUGE_ARENA_MEMORY_MIN >= arenas;
}

/* An old kernel without PR_SET_THP_DISABLE leaves things as the allocator asks for them. */
void allocator_begin(void)
{
    (void)prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0);
}

void allocator_choose(const struct allocator_wishes *wishes)
{
    bool background = wishes->background;

    if (wishes->huge_pages && affords_huge_pages(wishes->memory))
        (void)prctl(PR_SET_THP_DISABLE, 0, 0, 0, 0);
    if (mallctl != NULL)
        (void)mallctl("background_thread", NULL, NULL, &background, sizeof background);
}
