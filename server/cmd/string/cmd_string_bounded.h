/*
 * cmd_string_bounded.h - INCREX.
 */
#ifndef CAIRN_SERVER_CMD_CMD_STRING_BOUNDED_H
#define CAIRN_SERVER_CMD_CMD_STRING_BOUNDED_H

#include "server/run/command.h"

extern const struct command_table cmd_string_bounded_table;

#endif
