/*
 * read_ahead.h - reads a client's keys and elements before its commands run, which would otherwise wait for one read after the other.
 */
#ifndef CAIRN_SERVER_RUN_READ_AHEAD_H
#define CAIRN_SERVER_RUN_READ_AHEAD_H

#include "server/run/access.h"
#include "server/run/execute.h"

/*
 * Loads what the requests will read, or at least starts the disk on it. EXEC stands for its queue. The requests need not have been
 * checked, and errors are left to their commands. Call it on a pool thread, with nothing locked. It overwrites x->places and x->words.
 *
 * A thread that is gathering reads (store_gather_begin) does not wait here. It looks at the first TXN_PRELOAD_MAX keys only, loads those
 * whose blocks have been read, and asks for the other blocks.
 */
void read_ahead(struct executor *x, const struct session *s, const struct invocation *requests, size_t count);

#endif
