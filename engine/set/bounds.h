/*
 * bounds.h - what keeps the memory of one transaction bounded, however large its keys are. See docs/internals/memory.md.
 */
#ifndef CAIRN_ENGINE_SET_BOUNDS_H
#define CAIRN_ENGINE_SET_BOUNDS_H

#include "engine/set/txn.h"

/* How much memory a command may use for one purpose, such as a hash table of its result. */
size_t txn_work_bytes(const struct txn *t);

/*
 * The command no longer uses any object that it has looked up. If the transaction has read much from the store, the objects that it loaded
 * last and did not change leave the memory again. For commands that visit many keys, and between the commands of EXEC and scripts.
 */
void txn_release_loaded(struct txn *t);

/*
 * Call this before a command begins to store a result of `count` elements with `bytes` in all. ERR_INVALID, with a text for the client:
 * its effects would not fit into one frame of the log, or the disk has no room for it. Replay and replicas refuse nothing.
 */
enum err txn_result_check(const struct txn *t, uint64_t count, uint64_t bytes) WARN_UNUSED;

#endif
