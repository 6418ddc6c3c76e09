/*
 * cmd_integrity.h - INTEGRITY: the scrub, the keys that damaged files hold, and comparing a master with its replicas.
 */
#ifndef CAIRN_SERVER_CMD_CMD_INTEGRITY_H
#define CAIRN_SERVER_CMD_CMD_INTEGRITY_H

#include "server/run/command.h"

extern const struct command_table cmd_integrity_table;

#endif
