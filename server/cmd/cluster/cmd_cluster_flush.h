/*
 * cmd_cluster_flush.h - CLUSTER FLUSHSLOT.
 */
#ifndef CAIRN_SERVER_CMD_CMD_CLUSTER_FLUSH_H
#define CAIRN_SERVER_CMD_CMD_CLUSTER_FLUSH_H

#include "server/run/command.h"

extern const struct command_table cmd_cluster_flush_table;

#endif
