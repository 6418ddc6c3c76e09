/*
 * tables.h - the tables of all commands. CMakeLists.txt generates the list from the names of the source files.
 */
#ifndef CAIRN_SERVER_CMD_TABLES_H
#define CAIRN_SERVER_CMD_TABLES_H

#include "server/run/command.h"

extern const struct command_table *const command_tables[];
extern const size_t command_tables_count;

#endif
