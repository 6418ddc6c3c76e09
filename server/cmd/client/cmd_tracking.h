/*
 * cmd_tracking.h - CLIENT TRACKING, CACHING, TRACKINGINFO, GETREDIR.
 */
#ifndef CAIRN_SERVER_CMD_CMD_TRACKING_H
#define CAIRN_SERVER_CMD_CMD_TRACKING_H

#include "server/run/command.h"

extern const struct command_table cmd_tracking_table;

#endif
