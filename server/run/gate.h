/*
 * gate.h - what a gate on commands is asked about (the hooks route, permit and admit of server/node/node.h), and how it refuses.
 */
#ifndef CAIRN_SERVER_RUN_GATE_H
#define CAIRN_SERVER_RUN_GATE_H

#include "base/err.h"
#include "base/slice.h"
#include "base/types.h"

struct session;
struct command;
struct txn;
struct reply;

/*
 * The slot for which the open transaction was routed to this node, whichever of its keys exist, before any hand-over of it began. A script
 * that has written keeps that right to its end, as every other command does: whoever takes the slot away waits for its lock.
 */
struct slot_right {
    bool reads, writes; /* both false: there is none */
    bool while_down;    /* the slot is moving key by key: calls are still routed by their keys, but not refused if the cluster goes down */
    slot_t slot;
};

static inline bool slot_right_covers(const struct slot_right *a, const slot_t *slots, size_t count, bool writes)
{
    return (writes ? a->writes : a->reads) && count == 1 && slots[0] == a->slot;
}

/* A command about to run, or to be queued by MULTI. keys and slots are borrowed for the call. */
struct gate {
    struct session *session;
    const struct command *command;
    size_t argc;
    const struct slice *argv;
    const struct slice *keys;   /* in order of the words; shard channels count as keys */
    size_t key_count;
    const slot_t *slots;        /* ascending, no doubles */
    size_t slot_count;
    struct txn *txn;            /* not NULL: the slots are locked and keys may be looked up */
    struct slot_right *right;   /* of txn; the route reads and sets it */
    struct reply *reply;
    bool outlasts;              /* for permit: a subscription inside EXEC, which needs the present permissions and not the pinned ones */
};

/* Writes "-text" and returns ERR_REPLIED. text carries its code ("MOVED 1 h:p"). */
enum err gate_refuse(const struct gate *g, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
