/*
 * redo.h - runs a command from the log or from a master. Its time counts towards the cost of the next replay, as that of a client's does.
 */
#ifndef CAIRN_SERVER_RUN_REDO_H
#define CAIRN_SERVER_RUN_REDO_H

#include "base/clock.h"
#include "engine/set/writer/durable.h"
#include "server/node/node.h"
#include "server/run/call.h"
#include "server/run/registry.h"

/* The coarse clock costs only a few nanoseconds. */
static inline enum err redo_command(struct call *c)
{
    msec_t began_ms = clock_ms(CLOCK_MONOTONIC_COARSE);
    enum err e = c->command->run(c);
    msec_t elapsed_ms = clock_ms(CLOCK_MONOTONIC_COARSE) - began_ms;

    if (elapsed_ms > 0)
        set_sample_work(node_set(c->node), (uint64_t)elapsed_ms * 1000000, c->txn != NULL);
    return e;
}

#endif
