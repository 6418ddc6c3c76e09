/*
 * access.h - what a request reads of its keys, as far as its words show it.
 *
 * The row of each command with a transaction names one access pattern. Reading ahead, the check before a transaction's first write and the
 * limit on the size of an element follow from it. A pattern never decides which slots are locked.
 */
#ifndef CAIRN_SERVER_RUN_ACCESS_H
#define CAIRN_SERVER_RUN_ACCESS_H

#include "engine/set/txn/forecast.h"
#include "server/run/registry.h"

/* A request whose command is known. It borrows its words. */
struct invocation {
    const struct command *command;
    const struct slice *argv;
    size_t argc;
};

/* The words that name fields or members of the key argv[1]: argv[first], argv[first + step], and so on. */
struct access_names {
    size_t first, step, count;
};

/* The count is 0 if the pattern does not say where the names are. */
struct access_names access_names(const struct command *command, size_t argc);

/* Whether the request replaces or deletes its keys whatever they held, as a plain SET does. */
bool access_overwrites(const struct invocation *request);

/* What the request is expected to read of each of its keys. */
struct forecast access_forecast(const struct invocation *request);

#endif
