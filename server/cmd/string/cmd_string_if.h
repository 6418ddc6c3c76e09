/*
 * cmd_string_if.h - strings compared before they are changed; several set with one expiry.
 */
#ifndef CAIRN_SERVER_CMD_CMD_STRING_IF_H
#define CAIRN_SERVER_CMD_CMD_STRING_IF_H

#include "server/run/registry.h"

extern const struct command_table cmd_string_if_table;

#endif
