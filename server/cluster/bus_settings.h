/*
 * bus_settings.h - the directives that protect the bus, and the INFO fields that report on them.
 */
#ifndef CAIRN_SERVER_CLUSTER_BUS_SETTINGS_H
#define CAIRN_SERVER_CLUSTER_BUS_SETTINGS_H

#include "server/cluster/bus.h"

struct config;

void bus_settings_read(struct config *c, struct bus_policy *out);
void bus_settings_print_info(struct config *c, struct bus *b, struct buf *out);

#endif
