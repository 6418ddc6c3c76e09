/*
 * cmd_cuckoo.h - the CF commands, apart from SCANDUMP and LOADCHUNK.
 */
#ifndef CAIRN_SERVER_CMD_CMD_CUCKOO_H
#define CAIRN_SERVER_CMD_CMD_CUCKOO_H

#include "server/run/command.h"

extern const struct command_table cmd_cuckoo_table;

#endif
