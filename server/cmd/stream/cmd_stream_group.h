/*
 * cmd_stream_group.h - commands on streams: consumer groups.
 */
#ifndef CAIRN_SERVER_CMD_CMD_STREAM_GROUP_H
#define CAIRN_SERVER_CMD_CMD_STREAM_GROUP_H

#include "server/run/command.h"

extern const struct command_table cmd_stream_group_table;

#endif
