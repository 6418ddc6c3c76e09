/*
 * proxied.h - the clients of a group's proxy ports, which only the master may serve. They have CLIENT_FLAG_PROXY.
 */
#ifndef CAIRN_SERVER_CLIENT_PROXIED_H
#define CAIRN_SERVER_CLIENT_PROXIED_H

#include <stdint.h>

struct client;
struct clients;

struct client_forwarding {
    const char *address; /* of the client, which replaces that of the forwarding node from now on */
    const char *node_id; /* of the forwarding node; "" if its version does not send it */
    int64_t node_timeout_ms;
};

/* Call one of these once, on the connection's worker: the first for this node's own proxy port, and the second for that of another node. */
void client_set_proxied(struct client *c);
void client_set_forwarded(struct client *c, const struct client_forwarding *forwarding);

bool client_is_proxied(const struct client *c);

uint64_t clients_proxied(struct clients *c);

/* Closes them soon, after the replies that are due. It costs nothing if there are none. */
void clients_close_proxied(struct clients *c);

/* The same for those that one node forwards. Returns their number. */
uint64_t clients_close_forwarded(struct clients *c, const char *node_id);

/* Counts the connections that this node forwards or holds for a master. They are not its clients, but maxclients includes them. */
void clients_count_forwarded(struct clients *c, int change);

#endif
