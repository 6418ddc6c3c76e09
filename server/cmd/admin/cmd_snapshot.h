/*
 * cmd_snapshot.h - SNAPSHOT: what cairn-snapshot copies.
 */
#ifndef CAIRN_SERVER_CMD_CMD_SNAPSHOT_H
#define CAIRN_SERVER_CMD_CMD_SNAPSHOT_H

#include "server/run/command.h"

extern const struct command_table cmd_snapshot_table;

#endif
