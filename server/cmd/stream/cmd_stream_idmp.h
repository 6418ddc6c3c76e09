/*
 * cmd_stream_idmp.h - XCFGSET and XIDMPRECORD.
 */
#ifndef CAIRN_SERVER_CMD_CMD_STREAM_IDMP_H
#define CAIRN_SERVER_CMD_CMD_STREAM_IDMP_H

#include "server/run/command.h"

extern const struct command_table cmd_stream_idmp_table;

#endif
