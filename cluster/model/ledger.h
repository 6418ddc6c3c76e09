/*
 * ledger.h - what a synchronous shard has decided about slots that move, and its text form (docs/internals/slot-migration.md).
 *
 * The slot map travels by gossip, so a new master's map may be old. The ledger travels in the shard's log, and overrules the map for
 * the slots that it names. It is a plain value; ledger_rules.h changes it and acts on it.
 *
 * The text is the same in the file and in the replication stream:
 *
 *     1 shard taken=0-5,7 stale= away=9 leaving=name:shard:10-20 given=name:shard:9 claimed=name:shard:7
 *
 * After the active region has changed, the word generation=N follows the shard.
 */
#ifndef CAIRN_CLUSTER_MODEL_LEDGER_H
#define CAIRN_CLUSTER_MODEL_LEDGER_H

#include "base/buf.h"
#include "base/err.h"
#include "base/slice.h"
#include "base/types.h"

enum {
    LEDGER_ID_SIZE = 40, /* a shard id or the name of a move: characters of [0-9a-z] */
    LEDGER_MOVES_MAX = 128,
    LEDGER_TEXT_MAX = 8 << 20, /* no ledger has a longer text */
};

enum ledger_slot {
    LEDGER_PLAIN,   /* the slot map decides */
    LEDGER_TAKEN,   /* a move has brought it here: it is this shard's, whatever the map says */
    LEDGER_LEAVING, /* it is offered to another shard, whose decision is not known: it is not served, and its keys stay */
    LEDGER_STALE,   /* it is another shard's; keys here are copies, which are deleted unless a running job is importing them */
    LEDGER_AWAY,    /* it is another shard's, and SETSLOT IMPORTING has opened it since: keys here may be the only ones */
};

enum ledger_stage {
    LEDGER_MOVE_LEAVING, /* source: it must ask the target for the outcome */
    LEDGER_MOVE_GIVEN,   /* source: the target has the slots, and must be told that it may forget the move */
    LEDGER_MOVE_CLAIMED, /* target: it has taken the slots, and the source may still ask */
    LEDGER_STAGES,
};

/* A move that one of the two shards has not finished with. */
struct ledger_move {
    enum ledger_stage stage;
    char name[LEDGER_ID_SIZE + 1];
    char peer[LEDGER_ID_SIZE + 1]; /* the other shard */
    uint8_t slots[SLOTS / 8];
};

struct ledger {
    char shard[LEDGER_ID_SIZE + 1]; /* whose ledger this is; it means nothing to a node of another shard */
    uint64_t generation;            /* see ledger_generation; it means nothing after a later change of the active region */
    uint8_t slots[SLOTS];           /* enum ledger_slot. A slot is LEDGER_LEAVING if and only if one leaving move has it */
    size_t move_count;
    struct ledger_move moves[LEDGER_MOVES_MAX];
};

/* NULL if there is no move of that name. */
const struct ledger_move *ledger_find(const struct ledger *l, const char *name);

/* A move in that stage that has the slot; NULL if there is none. */
const struct ledger_move *ledger_find_slot(const struct ledger *l, enum ledger_stage stage, slot_t slot);

void ledger_print(const struct ledger *l, struct buf *out);

/* Reads outside bytes. False if they are not the text of a ledger; then *out holds nothing of use. */
bool ledger_parse(struct slice text, struct ledger *out) WARN_UNUSED;

#endif
