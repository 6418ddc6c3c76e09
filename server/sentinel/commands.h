/*
 * commands.h - the commands of the Sentinel port.
 */
#ifndef CAIRN_SERVER_SENTINEL_COMMANDS_H
#define CAIRN_SERVER_SENTINEL_COMMANDS_H

#include "base/err.h"

struct call;
struct sentinel_facts;
struct sentinel_session;

/* Replies to one request, and returns ERR_REPLIED if the reply is an error. Only argc, argv and reply of the call are used. */
enum err sentinel_execute(struct call *c, struct sentinel_session *s, const struct sentinel_facts *facts);

#endif
