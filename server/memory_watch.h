/*
 * memory_watch.h - keeps the memory of the process within its bound, by what the allocator really holds.
 */
#ifndef CAIRN_SERVER_MEMORY_WATCH_H
#define CAIRN_SERVER_MEMORY_WATCH_H

#include <stdint.h>

struct node;

enum { MEMORY_GLANCE_MS = 10 };

/* It begins as zero, and belongs to the main thread. */
struct memory_watch {
    uint64_t activity;        /* changes with nearly every command on a key */
    uint64_t anonymous_bytes; /* the least since a glance last asked the allocator */
};

/*
 * Sets the budget of the objects. They make way for the other users of memory, because an evicted object can be read from the store again.
 * Any thread.
 */
void memory_watch_budget(struct node *n);

/* Takes the place of memory_watch_budget while the node loads. It returns free memory to the system. */
void memory_watch_loading(struct node *n);

/* Asked at each tick: whether the node is busy and full enough to need memory_watch_glance until the next one. */
bool memory_watch_is_urgent(struct memory_watch *w, struct node *n);

/*
 * Called every MEMORY_GLANCE_MS, because clients can take a small node from its ceiling past its bound within one tick. It frees pages
 * if the process grows near its ceiling. Beyond the ceiling it also lowers the budget of the objects.
 */
void memory_watch_glance(struct memory_watch *w, struct node *n);

#endif
