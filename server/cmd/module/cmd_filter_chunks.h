/*
 * cmd_filter_chunks.h - SCANDUMP and LOADCHUNK of Bloom and cuckoo filters.
 */
#ifndef CAIRN_SERVER_CMD_CMD_FILTER_CHUNKS_H
#define CAIRN_SERVER_CMD_CMD_FILTER_CHUNKS_H

#include "server/run/command.h"

extern const struct command_table cmd_filter_chunks_table;

#endif
