/*
 * modules.h - the modules of Redis whose commands are built into Cairn. Clients look for these names before they use the commands.
 */
#ifndef CAIRN_SERVER_STAT_MODULES_H
#define CAIRN_SERVER_STAT_MODULES_H

#include "server/run/call.h"

/* The lines of INFO modules. */
void modules_info(struct node *n, struct buf *out);

/* The reply of MODULE LIST, which is also a part of HELLO's. */
enum err modules_reply(struct call *c);

#endif
