/*
 * memory_watch.h - keeps the memory of the process within its bound, by what the allocator really holds.
 */
#ifndef CAIRN_SERVER_MEMORY_WATCH_H
#define CAIRN_SERVER_MEMORY_WATCH_H

struct node;

/*
 * Sets the budget of the objects. They make way for the other users of memory, because an evicted object can be read from the store again.
 * Any thread.
 */
void memory_watch_budget(struct node *n);

/* Takes the place of memory_watch_budget while the node loads. It returns free memory to the system. */
void memory_watch_loading(struct node *n);

#endif
