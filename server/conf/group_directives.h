/*
 * group_directives.h - the directives of a replica group: its list of nodes, the defaults that it changes, and what contradicts it.
 */
#ifndef CAIRN_SERVER_CONF_GROUP_DIRECTIVES_H
#define CAIRN_SERVER_CONF_GROUP_DIRECTIVES_H

#include "server/conf/config.h"

enum { GROUP_LIST_MIN = 3, GROUP_LIST_MAX = 7, GROUP_LIST_HOST_MAX = 255, GROUP_NAME_BYTES_MAX = 64 };

struct group_list_entry {
    char host[GROUP_LIST_HOST_MAX + 1]; /* in lower case; an IPv6 address in its shortest form, without brackets */
    uint16_t port;
    bool witness;
};

struct group_list {
    size_t count;
    struct group_list_entry entries[GROUP_LIST_MAX];
};

option_shape group_directives_shape_name;
option_shape group_directives_shape_list;

bool group_directives_enabled(const struct config *c);

/* group-nodes, with the marks of group-witnesses. */
void group_directives_list(struct config *c, struct group_list *out);

/* Appends HOST:PORT, with an IPv6 address in brackets. */
void group_directives_print_address(struct buf *out, const char *host, unsigned port);

/*
 * Call it once, after the files have been read. It refuses contradictions with ERR_INVALID and a text that names the directive. It then
 * applies the defaults of a group, and makes CONFIG SET do both as well.
 */
enum err group_directives_settle(struct config *c) WARN_UNUSED;

#endif
