/*
 * events.h - which keyspace event each command reports. Who adds a command that writes adds its row in events.c.
 */
#ifndef CAIRN_SERVER_RUN_EVENTS_H
#define CAIRN_SERVER_RUN_EVENTS_H

#include "engine/set/txn/events.h"

struct command_facts;

/* Never NULL for a command that may touch keys. Constant. */
const struct event_rule *events_rule(const struct command_facts *facts);

#endif
