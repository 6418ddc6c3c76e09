/*
 * async_mover.h - atomic slot moves between asynchronous shards, on the real core's claims.
 *
 * The two masters talk without delay whenever they reach each other. `sim --moving` tests the protocol between them; these moves only have
 * to put its traces into the logs that the standby follows.
 */
#ifndef CAIRN_TESTS_SIM_REGIONS_ASYNC_MOVER_H
#define CAIRN_TESTS_SIM_REGIONS_ASYNC_MOVER_H

#include "../sync/cargo.h"

/* One for each slot that moves. A half of the job ends with its process or its role. */
struct async_move {
    enum { MOVE_COPYING, MOVE_FINISHING } stage;
    struct move_half {
        bool is_running;
        unsigned node, life;
    } source, target;
    uint64_t source_epoch;
    size_t position; /* of the keys in the target's log */
    msec_t until;
};

/* Every SERVER_TURN_MS. */
void async_mover_turn(struct scene *scene);

/* Whether a move holds this master's writes to the slot. */
bool async_mover_holds(const struct server *s, slot_t slot);

/* After each step: a master logs which slots it has gained or given up. */
void async_mover_log_claim(struct server *s);

/* A replica applies an ENTRY_OPEN, ENTRY_DROP or ENTRY_CLAIM. False if its link has ended meanwhile. */
bool async_mover_receive(struct server *s, const struct cargo_entry *entry);

/* A replica has installed a snapshot, which carries the last ENTRY_OPEN before its position. */
void async_mover_receive_copy(struct server *s);

#endif
