/*
 * space.h - gates before writes that take space: a disk that is nearly full, a data set that has reached maxdata.
 */
#ifndef CAIRN_SERVER_SPACE_H
#define CAIRN_SERVER_SPACE_H

#include "server/node/node.h"
#include "server/run/gate.h"

/* A node_gate for node_add_admit; context is the node. Answers writes with MISCONF before the log would have to end the
 * process for lack of space: first those that take some, and when nearly nothing is left all of them. With a maxmemory below
 * what the server itself takes: OOM for those that take some. The same at maxdata, when no key may be evicted. */
enum err space_gate(void *context, const struct gate *g);

#endif
