/*
 * cmd_json_get.h - JSON commands that only read.
 */
#ifndef CAIRN_SERVER_CMD_CMD_JSON_GET_H
#define CAIRN_SERVER_CMD_CMD_JSON_GET_H

#include "server/run/command.h"

extern const struct command_table cmd_json_get_table;

#endif
