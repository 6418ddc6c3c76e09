/*
 * lookup.h - finds all addresses of some hosts, in a wait that can be cancelled.
 */
#ifndef CAIRN_SERVER_REPAIR_LOOKUP_H
#define CAIRN_SERVER_REPAIR_LOOKUP_H

#include "base/net/net_call.h"

#include <stdatomic.h>

enum { LOOKUP_ADDRESSES_MAX = 2048 };

struct lookup;

/* Begins to resolve the host. An IP address needs no name service. */
struct lookup *lookup_new(const struct net_endpoint *name);
void lookup_free(struct lookup *l); /* does not wait for the name service */

/*
 * Waits until a time of clock_steady_ms. ERR_NOT_FOUND: the host has no address. ERR_AGAIN: the time is over. ERR_CLOSED: the flag, which
 * may be NULL, was set. The addresses have the name's port, and are borrowed from the lookup.
 */
enum err lookup_wait(struct lookup *l, msec_t until_ms, const atomic_bool *cancelled, const struct net_endpoint **addresses,
                     size_t *count) WARN_UNUSED;

#endif
