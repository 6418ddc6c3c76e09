/*
 * frame_limit.h - keeps the effects of one transaction within one frame of the log, which holds less than 4 GiB.
 *
 * A change cannot be undone, so a command must ask before it changes anything. The executor asks for effects that follow from the words of
 * the request (server/run/oversize.h). A command asks itself if it logs stored data, or repeats a name in many effects.
 * Replay refuses nothing.
 */
#ifndef CAIRN_ENGINE_SET_TXN_FRAME_LIMIT_H
#define CAIRN_ENGINE_SET_TXN_FRAME_LIMIT_H

#include "base/err.h"

#include <stdint.h>

struct set;
struct txn;

/* The rest of the 4 GiB is for effects of a small, fixed size, which nobody asks for. */
#define FRAME_LIMIT_BYTES (UINT64_C(4000) << 20)

enum { FRAME_LIMIT_EFFECT_BYTES = 256 }; /* the most that one effect needs beside its names and values */

/* How many more bytes the transaction may log. */
uint64_t txn_frame_room(const struct txn *t);

/* The most that `count` effects take if each repeats `name_bytes` of key, group and similar names. It does not overflow when added up. */
uint64_t frame_limit_effects(uint64_t count, uint64_t name_bytes);

/*
 * ERR_INVALID, with a text for the client: the frame has no room for so many more bytes. After a FLUSHDB of the selected database, they
 * must also fit into the memory.
 */
enum err txn_frame_check(struct txn *t, uint64_t bytes) WARN_UNUSED;

/* Whether that check has failed since the last call. */
bool txn_take_frame_refusal(struct txn *t);

/* Lowers the limit, for tests. 0 restores it. */
void set_frame_limit(struct set *s, uint64_t bytes);

#endif
