/*
 * functions.h - function libraries belong to no key, so they are collected from the opened data and loaded on every master of the target.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_CLIENT_FUNCTIONS_H
#define CAIRN_TOOLS_SNAPSHOT_CLIENT_FUNCTIONS_H

#include "tools/snapshot/client/target.h"

/* Zeroed is empty. */
struct functions {
    struct function_library {
        char *name;
        struct buf code;
    } *all;
    size_t count;
};

/* Adds the libraries of a server. If an earlier server had one of the same name with other code, that one stays, with a warning. */
enum err functions_collect(struct functions *f, struct link *from) WARN_UNUSED;

/*
 * Loads them on the node, or on all masters of its cluster, and prints how many. A library that is there with other code is overwritten
 * if `replace` is set, and otherwise stays, with a warning.
 */
enum err functions_load(const struct functions *f, struct target *to, bool replace) WARN_UNUSED;

void functions_free(struct functions *f);

#endif
