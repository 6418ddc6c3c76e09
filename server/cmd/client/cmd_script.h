/*
 * cmd_script.h - EVAL, EVALSHA, their reading forms, SCRIPT.
 */
#ifndef CAIRN_SERVER_CMD_CMD_SCRIPT_H
#define CAIRN_SERVER_CMD_CMD_SCRIPT_H

#include "server/run/command.h"

extern const struct command_table cmd_script_table;

#endif
