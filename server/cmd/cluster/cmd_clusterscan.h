/*
 * cmd_clusterscan.h - CLUSTERSCAN.
 */
#ifndef CAIRN_SERVER_CMD_CMD_CLUSTERSCAN_H
#define CAIRN_SERVER_CMD_CMD_CLUSTERSCAN_H

#include "server/run/command.h"

extern const struct command_table cmd_clusterscan_table;

#endif
