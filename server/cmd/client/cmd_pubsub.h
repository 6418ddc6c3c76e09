/*
 * cmd_pubsub.h - SUBSCRIBE, PUBLISH, PUBSUB and their kin.
 */
#ifndef CAIRN_SERVER_CMD_CMD_PUBSUB_H
#define CAIRN_SERVER_CMD_CMD_PUBSUB_H

#include "server/run/command.h"

extern const struct command_table cmd_pubsub_table;

#endif
