/*
 * integrity_priv.h - the state that integrity.c and scrub.c share.
 */
#ifndef CAIRN_SERVER_INTEGRITY_INTEGRITY_PRIV_H
#define CAIRN_SERVER_INTEGRITY_INTEGRITY_PRIV_H

#include <stdatomic.h>

#include "base/background.h"
#include "base/rate_limit.h"
#include "base/types.h"
#include "server/integrity/integrity.h"

enum scrub_state { SCRUB_IDLE, SCRUB_RUNNING, SCRUB_CANCELLED };
enum scrub_result { SCRUB_NONE, SCRUB_CLEAN, SCRUB_DAMAGED, SCRUB_FAILED };

struct integrity {
    struct node *node;
    struct background thread; /* it runs only while it has work */
    /* The main thread's */
    msec_t presence_asked_ms;
    /* The thread's */
    struct rate_limit limit;
    /* Any thread */
    atomic_bool log_suspect, salvaging, presence_wanted, manifest_damaged;
    atomic_int scrub, result;             /* enum scrub_state; enum scrub_result of the last one */
    _Atomic int64_t due_from_s;           /* unix time from which scrub-interval counts */
    _Atomic int64_t finished_s;           /* unix time of the last scrub that read everything; 0: none */
    _Atomic uint64_t done_bytes, total_bytes, scrubs, log_found;
};

/* scrub.c; on any thread. Afterwards every file of the store that was suspected before the call is known to be damaged or whole. */
void scrub_store_suspects(struct integrity *i);

/* scrub.c; on the thread */
void scrub_suspects(struct integrity *i); /* of the store and of the log, at full speed */
enum scrub_result scrub_all(struct integrity *i); /* SCRUB_NONE: it was cancelled */

#endif
