/*
 * bus_commands.h - what config uses of the command secret.
 */
#ifndef CAIRN_TOOLS_CLUSTER_BUS_COMMANDS_H
#define CAIRN_TOOLS_CLUSTER_BUS_COMMANDS_H

#include "tools/cluster/rollout.h"

/* Gives all nodes this cluster-secret, which may be empty, and prints the result. */
enum err bus_commands_set_secret(struct rollout *r, const char *secret) WARN_UNUSED;

#endif
