/*
 * cmd_json_update.h - JSON commands that change arrays, numbers, strings and booleans.
 */
#ifndef CAIRN_SERVER_CMD_CMD_JSON_UPDATE_H
#define CAIRN_SERVER_CMD_CMD_JSON_UPDATE_H

#include "server/run/command.h"

extern const struct command_table cmd_json_update_table;

#endif
