/*
 * bounds.h - what keeps the memory of one transaction bounded, however large its keys are. See docs/internals/memory.md.
 */
#ifndef CAIRN_ENGINE_SET_TXN_BOUNDS_H
#define CAIRN_ENGINE_SET_TXN_BOUNDS_H

#include "engine/set/txn/txn.h"

enum { TXN_WORK_BYTES_MIN = 2 << 20 };

/* How much memory a command may use for one purpose, such as a hash table of its result. */
size_t txn_work_bytes(const struct txn *t);

/*
 * The command no longer uses any object that it has looked up. If the transaction has read much from the store, the objects that it loaded
 * last and did not change leave the memory again. For commands that visit many keys, and between the commands of EXEC and scripts.
 */
void txn_release_loaded(struct txn *t);

/* For the running command: a look-up fails with ERR_INVALID if it has changed nothing, and has loaded so much without releasing it. */
void txn_limit_loaded(struct txn *t, uint64_t bytes);

/*
 * Call this before a command begins to store a result of `count` elements with `bytes` in all under a key. ERR_INVALID, with a text for
 * the client: its effects would not fit into one frame of the log (frame_limit.h), or the disk has no room for it. ERR_BUSY: it is
 * deferred (permit.h).
 */
enum err txn_result_check(struct txn *t, struct slice key, uint64_t count, uint64_t bytes) WARN_UNUSED;

/* The same for a result whose effects are known to take `text_bytes`. */
enum err txn_result_text_check(struct txn *t, uint64_t text_bytes) WARN_UNUSED;

/* spool_check for a command's buffer. A replica, and a command that has already changed something, cannot refuse. */
enum err txn_buffer_check(const struct txn *t, const struct buf *b) WARN_UNUSED;

/*
 * Lets the changed elements of o go to the store if the transaction has changed too many for the memory. No walk over o may be open, and
 * nothing borrowed from its elements may be used afterwards. Only streams need this call: for other types every change includes it.
 */
void txn_write_early(struct txn *t, struct obj *o);

/*
 * A string that is large by the first function should not be copied into memory. The second writes all chunks of such a string, which
 * txn_make_big has just given an id. False: that failed, and the caller writes them as those of a shorter string.
 */
bool txn_string_is_large(const struct txn *t, uint64_t bytes);
bool txn_string_write_early(struct txn *t, struct obj *o, struct slice value);

/*
 * The memory of the changed elements that were not written early, of the changed objects that txn_release_loaded had to keep, and of what
 * txn_hold has added, such as a message to publish.
 */
uint64_t txn_held_bytes(const struct txn *t);
void txn_hold(struct txn *t, size_t bytes);

/* About how much memory the other changes so far hold: their text and effect_bytes for each, or their noted growth if that is more. */
uint64_t txn_held_key_bytes(const struct txn *t, size_t effect_bytes);

/* After a command of EXEC or a script, with txn_change_count from before it. A value may grow by far more than is logged, as in SETBIT. */
size_t txn_change_count(const struct txn *t);
void txn_note_growth(struct txn *t, size_t first_change);

/* Whether the loose object that t builds (txn_loose) has outgrown the memory. Such a value must be built in its key's place instead. */
bool txn_loose_is_full(const struct txn *t);

/* How often elements were written to the store before their commit (early.c). */
uint64_t set_early_writes(struct set *s);

#endif
