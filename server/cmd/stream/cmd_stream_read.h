/*
 * cmd_stream_read.h - commands on streams: reading several streams, with and without a group.
 */
#ifndef CAIRN_SERVER_CMD_CMD_STREAM_READ_H
#define CAIRN_SERVER_CMD_CMD_STREAM_READ_H

#include "server/run/command.h"

extern const struct command_table cmd_stream_read_table;

#endif
