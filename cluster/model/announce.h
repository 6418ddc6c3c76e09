/*
 * announce.h - what a node announces for clients only: other addresses and ports than the nodes use, and its availability zone.
 *
 * The bus extensions and the fields in nodes.conf are those of Valkey 9. Nodes never connect to these addresses.
 */
#ifndef CAIRN_CLUSTER_MODEL_ANNOUNCE_H
#define CAIRN_CLUSTER_MODEL_ANNOUNCE_H

#include "base/buf.h"
#include "cluster/model/step.h"

/* How a client is connected. A set of these bits decides which address and port it is given. */
enum announce_client { ANNOUNCE_TLS = 1, ANNOUNCE_IPV6 = 2 };

/* The address and the port for a client. The other arguments are what the node uses among its peers. */
const char *announce_ip(const struct cluster_client_address *a, unsigned client, const char *ip);
uint16_t announce_port(const struct cluster_client_address *a, unsigned client, uint16_t port, uint16_t tls_port);

/* A port for clients stands in for one that the node has. It does not add a plain or a TLS port. */
static inline uint16_t announce_instead(uint16_t port, uint16_t for_clients)
{
    return port != 0 && for_clients != 0 ? for_clients : port;
}

/* Whether a zone can be stored in nodes.conf: it has no spaces, commas, quotes, equals signs or control characters. */
bool announce_zone_valid(const char *zone);

/* ---- Inside the core ---- */

struct node;

const struct cluster_announce *announce_of(const struct node *n); /* never NULL; borrowed until the next announce_set */
void announce_set(struct cluster *c, struct node *n, const struct cluster_announce *a);

/* Reads one extension into *a. Other types and invalid values are ignored. */
void announce_read(uint16_t type, struct slice body, struct cluster_announce *a);
/* Appends the extensions and returns their number. */
unsigned announce_write(const struct cluster_announce *a, bool with_ipv4, struct buf *out);

/* The ",name=value" fields of nodes.conf. Parsing returns false for an unknown name or an invalid address or port. */
void announce_print(const struct cluster_announce *a, struct buf *out);
bool announce_parse(struct node *n, struct slice name, struct slice value);

#endif
