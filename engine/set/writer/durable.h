/*
 * durable.h - what the server may ask of the writer. Any thread may call these functions.
 */
#ifndef CAIRN_ENGINE_SET_WRITER_DURABLE_H
#define CAIRN_ENGINE_SET_WRITER_DURABLE_H

#include "base/err.h"
#include "base/types.h"

struct set;

/* Everything changed so far is in the store's SSTs and the floor is beyond it (SAVE, a clean stop, checkpoint). */
enum err set_drain(struct set *s) WARN_UNUSED;
/* The memtables become files, once no open transaction has rows in them. */
enum err set_flush_memtables(struct set *s) WARN_UNUSED;
/* For tests: the memtable of one database becomes a file, as if a crash had interrupted the flush of all. */
enum err set_flush_memtable(struct set *s, unsigned db) WARN_UNUSED;

/*
 * Changes should wait now, because the disk cannot follow. A thread that may wait does so when it ends its transaction; one that serves
 * readers too leaves what may write to such a thread.
 */
bool set_pressed(struct set *s);

/*
 * Reports a command during which a clock with a period of some milliseconds has advanced by elapsed_ns. Such samples add up to the time of
 * all writes (replay_cost.h). A sample counts at most the processor time of the thread since its last one, so waiting does not count.
 */
void set_sample_work(struct set *s, uint64_t elapsed_ns, bool is_write);

/* About how much memory the writer will allocate at once for its next pass, beyond what it holds already. */
uint64_t set_writer_needs(struct set *s);

/* The number of moves whose background work is not complete. */
unsigned set_moves_pending(struct set *s);

/* For tests: the writer stops before that step of every move. A command that needs the step still takes it. */
enum move_hold { MOVE_HOLD_NOTHING, MOVE_HOLD_RELEASE, MOVE_HOLD_COPY };
void set_moves_hold(struct set *s, enum move_hold hold);

#endif
