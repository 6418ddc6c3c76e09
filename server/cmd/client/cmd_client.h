/*
 * cmd_client.h - CLIENT: connections seen and acted on.
 */
#ifndef CAIRN_SERVER_CMD_CLIENT_CMD_CLIENT_H
#define CAIRN_SERVER_CMD_CLIENT_CMD_CLIENT_H

#include "base/buf.h"
#include "server/run/command.h"

struct client_snapshot;

/* Appends the line of CLIENT LIST, without its end. request_bytes, words: what a request under way takes beside its buffers. */
void client_line(const struct client_snapshot *s, size_t request_bytes, size_t words, struct buf *out);

#endif
