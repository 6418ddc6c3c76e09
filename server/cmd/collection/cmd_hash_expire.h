/*
 * cmd_hash_expire.h - fields of hashes that expire.
 */
#ifndef CAIRN_SERVER_CMD_CMD_HASH_EXPIRE_H
#define CAIRN_SERVER_CMD_CMD_HASH_EXPIRE_H

#include "server/run/registry.h"

extern const struct command_table cmd_hash_expire_table;

#endif
