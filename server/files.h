/*
 * files.h - how the open files that the system allows this process are shared: the log and the store first, clients the rest.
 */
#ifndef CAIRN_SERVER_FILES_H
#define CAIRN_SERVER_FILES_H

#include <stdint.h>

struct config;

struct files_split {
    uint64_t limit;
    uint64_t clients;  /* connections, at most what was asked for; 0: the limit is too low for a server */
    uint64_t missing;  /* descriptors for the other connections; set by files_split_here */
    int store;         /* sorted files that stay open; -1: all */
    uint64_t last;     /* a connection whose descriptor has this number or a higher one is refused: those are for the log and the store */
};

struct files_split files_split_of(uint64_t limit, uint64_t maxclients);

/*
 * Raises the soft limit to the hard one, and that too if it is short and the process may; then splits it. On a node with a proxy port,
 * each client may need a second descriptor for its connection to the master.
 */
struct files_split files_split_here(const struct config *c, uint64_t maxclients);

#endif
