/*
 * cmd_acl.h - ACL: users, their rules, what they were refused. The rules themselves are server/acl.
 */
#ifndef CAIRN_SERVER_CMD_CMD_ACL_H
#define CAIRN_SERVER_CMD_CMD_ACL_H

#include "server/run/command.h"

extern const struct command_table cmd_acl_table;

#endif
