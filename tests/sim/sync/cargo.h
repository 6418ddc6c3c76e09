/*
 * cargo.h - the slots that move in `sim --sync --moving`: their counters, the ledger's file and marks, and the check of their replies.
 *
 * Each of these slots has one counter, which clients increment and read on whichever master serves the slot. Increments, copies,
 * deletions and marks are entries of the servers' ordinary logs. In every reply:
 *
 * (1) A count is at least what any client had seen when the command began. So no read is stale.
 * (2) A count is always the result of the same increment. So no acknowledged write is lost, and no two shards serve the slot.
 */
#ifndef CAIRN_TESTS_SIM_SYNC_CARGO_H
#define CAIRN_TESTS_SIM_SYNC_CARGO_H

#include "base/buf.h"
#include "base/types.h"
#include "journal.h"

enum { CARGO_FIRST = 1, CARGO_SLOTS = 2, CARGO_SLOTS_MAX = 8, CARGO_HELD_MAX = 16 };

struct scene;
struct server;

struct counter {
    uint32_t count; /* 0: there is no key */
    uint32_t write; /* the id of the last increment; 0 with a count: only some keys of the slot are here */
};

/* What an entry of a log means. The last four kinds occur only with regions. */
struct cargo_entry {
    enum cargo_kind { ENTRY_OTHER, ENTRY_VALUE, ENTRY_MARK, ENTRY_OPEN, ENTRY_DROP, ENTRY_CLAIM, ENTRY_HOLDINGS } kind;
    slot_t slot;
    struct counter value;
    uint32_t previous; /* of an increment with regions: the one that it followed */
    unsigned arriving; /* OPEN: one bit for each slot whose keys are arriving or being deleted */
    uint64_t epoch;    /* CLAIM: the config epoch with which the master has gained the slot */
    struct buf bytes;  /* owned. MARK: the ledger; OPEN: cluster_print_open; HOLDINGS: a struct standby_mark */
};

struct cargo {
    unsigned count, movable; /* the slots that move come first */
    struct buf entries;      /* of struct cargo_entry, by the id of a write */
    struct {
        slot_t number;
        struct buf shown; /* of uint32_t: for each count that a client has seen, its increment or 0 */
        msec_t served;    /* when the last acknowledged increment began */
    } slots[CARGO_SLOTS_MAX];
};

/* What ends with the process. */
struct cargo_process {
    size_t mark; /* the position of the last mark that it has appended */
    unsigned drops_due, drops_announced, held_count;
    unsigned logged_slots;  /* like the server's: one bit for each slot that it owns, or whose loss it has not logged yet */
    unsigned claimed_slots; /* those whose gain it has logged */
    struct cargo_reply {
        slot_t slot;
        struct counter value;
        uint32_t at_least;
        size_t position;
        msec_t write_began; /* 0: a read */
    } held[CARGO_HELD_MAX];
};

void cargo_fini(struct cargo *c);

struct cargo_entry cargo_entry_of(const struct cargo *c, size_t id);

/* The last entry of that kind among the first `end` of the log; all zero if there is none. */
struct cargo_entry cargo_last(const struct cargo *c, const struct journal *log, size_t end, enum cargo_kind kind);

/* Takes the entry's bytes. */
void cargo_append(struct server *s, const struct cargo_entry *entry);

/* The slot's place in cargo.slots; cargo.count if it has none. */
unsigned cargo_index(const struct scene *scene, slot_t slot);

slot_t cargo_any_movable(struct scene *scene);
bool cargo_has_slot(const struct scene *scene, slot_t slot);
struct counter cargo_get(const struct server *s, slot_t slot);
void cargo_set(struct server *s, slot_t slot, struct counter value);

/* With regions, an import or a deletion is half done in the log for a while. Otherwise this does nothing. */
void cargo_set_partial(struct server *s, slot_t slot);

/* Marks are no keys. */
bool cargo_only_marks(const struct server *s);

/* The ledger, as server/replication/state/repl_ledger.c keeps it: at a start, after a step, at a link's first ACK, and in the stream. */
void cargo_load_ledger(struct server *s);
void cargo_save_ledger(struct server *s);
void cargo_repeat_ledger(struct server *s);
void cargo_receive(struct server *s, struct journal_write write);

/* CLUSTER_SLOT_LOST. */
void cargo_drop(struct server *s, slot_t slot);

/* Every turn of a master: its clients, its replies and its deletions. */
void cargo_turn(struct server *s);

/* NULL if each slot has acknowledged an increment since then, and has keys in one shard only. Otherwise static text. */
const char *cargo_missing(const struct scene *scene, msec_t since);

#endif
