/*
 * cmd_stream_delete.h - XDELEX and XACKDEL.
 */
#ifndef CAIRN_SERVER_CMD_CMD_STREAM_DELETE_H
#define CAIRN_SERVER_CMD_CMD_STREAM_DELETE_H

#include "server/run/command.h"

extern const struct command_table cmd_stream_delete_table;

#endif
