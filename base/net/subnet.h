/*
 * subnet.h - lists of IP addresses and networks, such as "10.0.0.7,10.1.0.0/16,fd00::/8".
 */
#ifndef CAIRN_BASE_NET_SUBNET_H
#define CAIRN_BASE_NET_SUBNET_H

#include "base/buf.h"
#include "base/err.h"

#include <sys/socket.h>

enum { SUBNET_LIST_BYTES_MAX = 64 << 10 }; /* of the text */

/* Zeroed is empty. */
struct subnet_list {
    struct buf items;
};

/* Adds the items of a text, of which there must be at least one. ERR_INVALID names a wrong one. Finish the list in any case. */
enum err subnet_list_parse(struct slice text, struct subnet_list *list) WARN_UNUSED;
enum err subnet_list_check(struct slice text) WARN_UNUSED;
void subnet_list_fini(struct subnet_list *list);

bool subnet_list_has(const struct subnet_list *list, const struct sockaddr_storage *address);

#endif
