/*
 * cmd_stream_claim.h - commands on streams: taking pending entries over.
 */
#ifndef CAIRN_SERVER_CMD_CMD_STREAM_CLAIM_H
#define CAIRN_SERVER_CMD_CMD_STREAM_CLAIM_H

#include "server/run/command.h"

extern const struct command_table cmd_stream_claim_table;

#endif
