/*
 * seed_list.h - the words of cluster-seeds.
 */
#ifndef CAIRN_SERVER_CONF_SEED_LIST_H
#define CAIRN_SERVER_CONF_SEED_LIST_H

#include "base/net/net_call.h"
#include "server/conf/config.h"

enum { SEED_LIST_MAX = 64 };

/* Reads HOST, HOST:PORT, an IPv6 address, or one in brackets with or without a port. `port` is the default. */
bool seed_list_parse(const char *word, uint16_t port, struct net_endpoint *out);

option_shape seed_list_shape; /* the number is that of the seeds */

#endif
