/*
 * progress.h - threads mark their disk operations and the turns of their event loops, and an observer finds those that stand still.
 *
 * A mark is one store to memory of the marking thread. It reads no clock and takes no lock; the observer measures the time.
 */
#ifndef CAIRN_BASE_PROGRESS_H
#define CAIRN_BASE_PROGRESS_H

#include <stdint.h>

#include "base/types.h"

enum progress_kind {
    PROGRESS_LOG_WRITE,
    PROGRESS_LOG_SYNC,
    PROGRESS_LOG_READ,
    PROGRESS_LOG_METADATA,
    PROGRESS_STORE_WRITE,
    PROGRESS_STORE_SYNC,
    PROGRESS_STORE_READ,
    PROGRESS_STORE_METADATA,
    PROGRESS_NODES_CONF,
    PROGRESS_EVENT_LOOP,
    PROGRESS_KINDS
};

enum {
    PROGRESS_THREADS_MAX = 4096,      /* further threads are not observed */
    PROGRESS_BYTES_PER_MS = 16 << 10, /* an operation gets the time that its bytes need at this rate before it counts as waiting */
};

/* Marks one disk operation of this thread. Operations do not nest. Both functions preserve errno. */
void progress_begin(enum progress_kind kind, uint64_t bytes);
void progress_end(void);

/* An event loop calls this from a timer. It is observed from the first call until progress_loop_end or the end of its thread. */
void progress_loop_turn(void);
void progress_loop_end(void);

const char *progress_kind_name(enum progress_kind kind);

struct progress_observer;
struct progress_observer *progress_observer_new(void);
void progress_observer_free(struct progress_observer *o);

/*
 * Looks at all threads, and returns the longest current wait of each kind. A thread that is asleep at the same mark as in the last call has
 * waited elapsed_ms longer. Time in which it computes or waits for a processor does not count.
 */
void progress_observe(struct progress_observer *o, msec_t elapsed_ms, msec_t waits_ms[PROGRESS_KINDS]);

#endif
