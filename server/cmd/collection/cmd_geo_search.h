/*
 * cmd_geo_search.h - GEOSEARCH, GEOSEARCHSTORE, and the older GEORADIUS, GEORADIUSBYMEMBER.
 */
#ifndef CAIRN_SERVER_CMD_CMD_GEO_SEARCH_H
#define CAIRN_SERVER_CMD_CMD_GEO_SEARCH_H

#include "server/run/command.h"

extern const struct command_table cmd_geo_search_table;

#endif
