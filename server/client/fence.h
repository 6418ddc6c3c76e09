/*
 * fence.h - disconnects a node's clients without the help of their workers, which may hang.
 *
 * Threads: any. Nothing here waits for the disk.
 */
#ifndef CAIRN_SERVER_CLIENT_FENCE_H
#define CAIRN_SERVER_CLIENT_FENCE_H

struct clients;

/*
 * The fence is on while any of its owners wants it. Every call then disconnects all clients, including those that the main thread has not
 * accepted yet, and between calls new connections are closed as they are accepted. A client gets no further reply, whatever its
 * command goes on to do. Replication links stay open.
 */
enum fence_owner { FENCE_CLUSTER = 1, FENCE_WATCHDOG = 2 };
void clients_fence(struct clients *c, enum fence_owner owner, bool on);
bool clients_are_fenced(const struct clients *c);

/* The non-blocking sockets on which clients are accepted. Remove one before it is closed; an unknown one is ignored. */
void clients_add_listener(struct clients *c, int fd);
void clients_remove_listener(struct clients *c, int fd);

#endif
