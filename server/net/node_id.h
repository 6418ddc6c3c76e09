/*
 * node_id.h - asks the server at the other end of a connection which cluster node it is. Cairn, Redis and Valkey all answer that.
 */
#ifndef CAIRN_SERVER_NET_NODE_ID_H
#define CAIRN_SERVER_NET_NODE_ID_H

#include "base/err.h"
#include "base/slice.h"
#include "base/types.h"

#define NODE_ID_REQUEST "*2\r\n$7\r\nCLUSTER\r\n$4\r\nMYID\r\n"

enum { NODE_ID_BYTES = 40 };

struct remote;

/*
 * Reads the reply to NODE_ID_REQUEST. The id is "" if the server is not in cluster mode. ERR_NOT_FOUND: it refuses the command, for example
 * for lack of a permission. ERR_BUSY, with its error as the text: it takes no commands now, or not without a login.
 */
typedef enum err node_id_line(void *context, struct slice *line);
enum err node_id_read(char id[NODE_ID_BYTES + 1], void *context, node_id_line *next_line) WARN_UNUSED;

/* Sends the request and reads the reply. */
enum err node_id_ask(struct remote *to, msec_t timeout_ms, char id[NODE_ID_BYTES + 1]) WARN_UNUSED;

#endif
