/*
 * cmd_stream_release.h - XNACK.
 */
#ifndef CAIRN_SERVER_CMD_CMD_STREAM_RELEASE_H
#define CAIRN_SERVER_CMD_CMD_STREAM_RELEASE_H

#include "server/run/command.h"

extern const struct command_table cmd_stream_release_table;

#endif
