/*
 * cmd_hotkeys.h - HOTKEYS START, STOP, GET, RESET.
 */
#ifndef CAIRN_SERVER_CMD_CMD_HOTKEYS_H
#define CAIRN_SERVER_CMD_CMD_HOTKEYS_H

#include "server/run/command.h"

extern const struct command_table cmd_hotkeys_table;

#endif
