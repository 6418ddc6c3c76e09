/*
 * bus_directives.h - checks the values of the directives that protect the bus.
 */
#ifndef CAIRN_SERVER_CONF_BUS_DIRECTIVES_H
#define CAIRN_SERVER_CONF_BUS_DIRECTIVES_H

#include "server/conf/config.h"

option_shape bus_directives_shape_secret, bus_directives_shape_accepted;

/* Appends, with commas, those that the command line sets. A change of them would not survive a restart. */
void bus_directives_list_arguments(const struct config *c, struct buf *out);

#endif
