/*
 * cmd_stream_info.h - commands on streams: XINFO.
 */
#ifndef CAIRN_SERVER_CMD_CMD_STREAM_INFO_H
#define CAIRN_SERVER_CMD_CMD_STREAM_INFO_H

#include "server/run/command.h"

extern const struct command_table cmd_stream_info_table;

#endif
