/*
 * cmd_compact.h - COMPACT: gives the disk space of deleted and overwritten data back.
 */
#ifndef CAIRN_SERVER_CMD_CMD_COMPACT_H
#define CAIRN_SERVER_CMD_CMD_COMPACT_H

#include "server/run/command.h"

extern const struct command_table cmd_compact_table;

#endif
