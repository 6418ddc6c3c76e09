/*
 * cmd_bloom.h - the BF commands, apart from SCANDUMP and LOADCHUNK.
 */
#ifndef CAIRN_SERVER_CMD_CMD_BLOOM_H
#define CAIRN_SERVER_CMD_CMD_BLOOM_H

#include "server/run/command.h"

extern const struct command_table cmd_bloom_table;

#endif
