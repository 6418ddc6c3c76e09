/*
 * control_state.h - what a node must remember about its copy of the data, and the encoding of that in the control file (control.h).
 *
 * One block of CONTROL_BLOCK_BYTES holds the state as text, followed by zeros:
 *
 *   sum <16 hex>           XXH3 of the rest of the block
 *   cairn-control 1
 *   sequence <n>           grows with every update
 *   <field>:<value>        one line for each field of struct control_state
 */
#ifndef CAIRN_PERSISTENCE_CONTROL_STATE_H
#define CAIRN_PERSISTENCE_CONTROL_STATE_H

#include "persistence/history.h"

enum { CONTROL_BLOCK_BYTES = 4096, CONTROL_TEXT_MAX = 264, CONTROL_DIALECT_MAX = 512 };

/* As the `source`: the master that the configuration names counts as the source. */
#define CONTROL_SOURCE_UNKNOWN "?"
/* As the `home`, before a position: the directory is a copy, which shares the log only up to there with its original. */
#define CONTROL_DISOWNED "disowned at "
#define CONTROL_ID_MAX (UINT64_C(1) << 62)

struct control_state {
    /* Identity. The ids are random numbers from 1 to CONTROL_ID_MAX. */
    uint64_t directory_id;       /* stays the same for the life of the data directory */
    uint64_t copy_id;            /* changes whenever synced writes may have been lost; nodes.conf and in-sync sets record it */
    char home[CONTROL_TEXT_MAX]; /* where the directory was when it began to archive (server/snapshot/origin.h); "": it never has */

    /* The role */
    bool follows;                              /* the log is a master's stream, so the node needs a new history before it may write */
    char source[CONTROL_TEXT_MAX];             /* the master that the data came from: a node id or host:port; "": it may be replaced */
    uint64_t source_directory_id;              /* 0: that master has not reported one */
    char refused_replid[HISTORY_ID_BYTES + 1]; /* the history of a master that came back empty */
    char dialect[CONTROL_DIALECT_MAX];         /* of the stream (server/replication/wire/dialect_span.h); "": the standard one */
    bool started_empty;                        /* this master started without data and has had no replica since */

    /* What the data may lack */
    bool power_cut;                             /* unsynced writes may be gone, and the history has not been forked since */
    char lost_end_replid[HISTORY_ID_BYTES + 1]; /* the history in which the log last lost synced writes; "": none */
    uint64_t lost_end_position;                 /* where the log ended after that loss */
    bool inexact;                               /* the data may differ from the log, which rules out a rewind */
    bool lacks_change;                          /* a change of the master is missing or half applied */
    bool needs_full_sync;                       /* it is not known whether one is */
    char unapplied[CONTROL_TEXT_MAX];           /* the write of the master at which replication has stopped; "": none */

    /* Files of the data directory without which the node must not start as a master */
    bool needs_syncset;
    bool needs_slot_ledger;
};

static inline uint64_t control_id_of(uint64_t random)
{
    return random % CONTROL_ID_MAX + 1;
}

bool control_state_equal(const struct control_state *a, const struct control_state *b);

/* Appends the line of each field. Control characters in a text are replaced with '?'. */
void control_state_print(const struct control_state *state, struct buf *out);

void control_state_encode(const struct control_state *state, uint64_t sequence, uint8_t block[CONTROL_BLOCK_BYTES]);

/* ERR_CORRUPT: the block is damaged. ERR_INVALID: a later version wrote it. */
enum err control_state_decode(struct slice block, struct control_state *out, uint64_t *sequence) WARN_UNUSED;

#endif
