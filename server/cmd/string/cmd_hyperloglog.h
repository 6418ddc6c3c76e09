/*
 * cmd_hyperloglog.h - PFADD, PFCOUNT, PFMERGE, and PFDEBUG and PFSELFTEST.
 */
#ifndef CAIRN_SERVER_CMD_CMD_HYPERLOGLOG_H
#define CAIRN_SERVER_CMD_CMD_HYPERLOGLOG_H

#include "server/run/command.h"

extern const struct command_table cmd_hyperloglog_table;

#endif
