/*
 * read_ahead.h - reads a client's keys and elements before its commands run, many at a time.
 *
 * Commands would otherwise wait for one read after the other. Call it with nothing locked. It does nothing on a thread that must not wait.
 */
#ifndef CAIRN_SERVER_RUN_READ_AHEAD_H
#define CAIRN_SERVER_RUN_READ_AHEAD_H

#include "engine/set/txn/txn.h"
#include "server/run/execute.h"

/* Does nothing for a single key. */
void read_ahead_keys(struct executor *x, const struct session *s, const struct slice *keys, size_t count);

/*
 * For a thread that gathers reads (store_gather_begin), even if it must not wait. Loads those keys of a request whose blocks have been
 * read, and asks for the other blocks. The keys of EXEC are those of its queue. Keys beyond the first TXN_PRELOAD_MAX are left out.
 */
void read_ahead_gathered(struct executor *x, const struct session *s, const struct command *command, const struct slice *argv, size_t argc);

/* Whether the request replaces or deletes its keys whatever they held, as a plain SET does. */
bool read_ahead_overwrites(const struct command *command, const struct slice *argv, size_t argc);

/* False for a SET, MSET or DEL that can do without the old values of all its keys: reading them ahead would be wasted. */
bool read_ahead_is_useful(struct executor *x, const struct session *s, const struct command *command, const struct slice *argv,
                          size_t argc);

/* How many fields or members a request names; 0 if its command does not say where (COMMAND_NAMES). */
size_t read_ahead_name_count(const struct command *command, size_t argc);

/* Those of one request. Requests that are read ahead together share *done, which begins as zero and bounds their work. */
void read_ahead_elements(struct executor *x, const struct session *s, const struct command *command, const struct slice *argv, size_t argc,
                         struct txn_preloaded *done);

#endif
