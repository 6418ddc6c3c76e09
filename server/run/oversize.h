/*
 * oversize.h - refuses transactions whose changes would not fit into the machine's memory, or into one frame of the log.
 *
 * The keys that a transaction changes stay in memory until it has committed. The exception is a collection of which it changes so
 * much that the elements are written early (engine/set/txn/early.c). The limit goes by the machine or container, not by maxmemory: nothing
 * is refused that the process would survive.
 */
#ifndef CAIRN_SERVER_RUN_OVERSIZE_H
#define CAIRN_SERVER_RUN_OVERSIZE_H

#include "server/run/call.h"

enum { OVERSIZE_FROM_BYTES = 32 << 20 }; /* no limit is lower */

/* The most that one transaction may hold, with so much memory in the machine and so much for maxmemory. */
uint64_t oversize_limit(uint64_t machine_bytes, uint64_t maxmemory_bytes);

/* The memory that the changes of this call may take, with all their copies. UINT64_MAX: the caller cannot refuse anything. */
uint64_t oversize_spare_bytes(const struct call *c);

/* Whether a transaction that holds so much is beyond that limit on this node. */
bool oversize_exceeds(struct node *n, uint64_t held_bytes);

/* For tests: from now on the limits go by a machine with so much memory, or by the real one again if it is 0. */
void oversize_assume_machine(struct node *n, uint64_t memory_bytes);

/* For EXEC, before it begins: OK, or ERR_REPLIED with EXECABORT in the reply. */
enum err oversize_check_queue(struct call *c) WARN_UNUSED;

/* A request with one key that is no longer than this needs no check, unless it is part of EXEC or a script. */
enum { OVERSIZE_REQUEST_BYTES = 64 << 10 };

/* For any other command, before it runs: OK, ERR_REPLIED, or ERR_INVALID with a text for the client. */
enum err oversize_check_command(struct call *c) WARN_UNUSED;

/* The same limit, for a command that has changed nothing yet, and has found that its values will grow by so much beyond its words. */
enum err oversize_check_growth(struct call *c, uint64_t more_bytes) WARN_UNUSED;

/* Gives a part of the spare memory to buffers that find no disk space (spool_check). Call it when maxmemory has changed. */
void oversize_limit_spool(struct node *n);

#endif
