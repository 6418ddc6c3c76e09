/*
 * group_settings.h - the core's configuration of a replica group, and the settings that its nodes compare.
 *
 * Settings are not replicated. A difference would change what applications see after a failover, so INFO group reports it.
 */
#ifndef CAIRN_SERVER_GROUP_GROUP_SETTINGS_H
#define CAIRN_SERVER_GROUP_GROUP_SETTINGS_H

#include "cluster/model/group_config.h"
#include "server/conf/config.h"

/* Does nothing outside a group. group_directives_settle must have accepted the settings. */
void group_settings_read(struct config *c, struct group_config *out);

/* Has `changed` called whenever CONFIG SET changes something that group_settings_read reads. */
void group_settings_watch(struct config *c, config_changed *changed, void *context);

/* A bit for each setting that differs. Some settings may differ between regions. */
uint32_t group_settings_compare(const struct group_server *a, const struct group_server *b, bool same_region);

/* Appends the directives of these bits, separated by '+'. */
void group_settings_print(uint32_t bits, struct buf *out);

#endif
