/*
 * cmd_json_set.h - JSON commands that put values into a document or take them out.
 */
#ifndef CAIRN_SERVER_CMD_CMD_JSON_SET_H
#define CAIRN_SERVER_CMD_CMD_JSON_SET_H

#include "server/run/command.h"

extern const struct command_table cmd_json_set_table;

#endif
