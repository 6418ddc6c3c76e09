/*
 * group_directives.h - the directives of a replica group: its list of nodes, the defaults that it changes, and what contradicts it.
 */
#ifndef CAIRN_SERVER_CONF_GROUP_DIRECTIVES_H
#define CAIRN_SERVER_CONF_GROUP_DIRECTIVES_H

#include "server/conf/config.h"

struct group_config;

option_shape group_directives_shape_name;
option_shape group_directives_shape_region;
option_shape group_directives_shape_list;

bool group_directives_enabled(const struct config *c);

/* Sets the nodes from group-nodes and group-witnesses. ERR_INVALID comes with a text that names the directive. */
enum err group_directives_parse(struct config *c, struct group_config *out) WARN_UNUSED;

/* Logs a warning if this node is in a group, where the directive is set but has no effect. */
void group_directives_report(struct config *c, const char *directive);

/*
 * Call it once, after the files have been read. It refuses contradictions with ERR_INVALID and a text that names the directive. It then
 * applies the defaults of a group, and makes CONFIG SET do both as well.
 */
enum err group_directives_settle(struct config *c) WARN_UNUSED;

#endif
