/*
 * filter_call.h - what the commands of Bloom and cuckoo filters share: the defaults of a new filter, and the spelling of options.
 */
#ifndef CAIRN_SERVER_CMD_MODULE_FILTER_CALL_H
#define CAIRN_SERVER_CMD_MODULE_FILTER_CALL_H

#include "server/run/call.h"
#include "server/run/dialect.h"

/* The defaults for this command: the directives for a client, the master's settings for its stream, and the standard ones for a log. */
struct dialect filter_call_defaults(const struct call *c);

/*
 * Call this for a new filter. The log must not depend on settings, so unless the defaults are the standard ones, it gets the filter's exact
 * parameters. Returns true then, and the caller must log the items that it adds.
 */
bool filter_call_created(struct call *c, struct obj *o, const struct dialect *defaults);

/* Whether the word is that option. RedisBloom looks only at its first `letters`, so a master may send any such abbreviation. */
bool filter_call_is_option(const struct call *c, size_t word, const char *option, size_t letters);

#endif
