/*
 * proxied.h - the clients of a group's proxy ports, which only the master may serve. They have CLIENT_FLAG_PROXY.
 */
#ifndef CAIRN_SERVER_CLIENT_PROXIED_H
#define CAIRN_SERVER_CLIENT_PROXIED_H

#include <stdbool.h>
#include <stdint.h>

struct client;
struct clients;

/*
 * Call this once, on the session's thread. If another node forwards the client, `address` replaces that node's address from now on. It is
 * NULL for a client of this node's own proxy port.
 */
void client_set_proxied(struct client *c, const char *address);
bool client_is_proxied(const struct client *c);

uint64_t clients_proxied(struct clients *c);

/* Closes them soon, after the replies that are due. It costs nothing if there are none. */
void clients_close_proxied(struct clients *c);

/* Counts the connections that this node forwards or holds for a master. They are not its clients, but maxclients includes them. */
void clients_count_forwarded(struct clients *c, int change);

#endif
