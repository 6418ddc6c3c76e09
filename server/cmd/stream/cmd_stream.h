/*
 * cmd_stream.h - commands on the entries of streams.
 */
#ifndef CAIRN_SERVER_CMD_CMD_STREAM_H
#define CAIRN_SERVER_CMD_CMD_STREAM_H

#include "server/run/command.h"

extern const struct command_table cmd_stream_table;

#endif
