/*
 * events.h - what a transaction reports to others: keyspace events, changed keys, and outputs of the server such as published messages.
 *
 * All of it is collected while the transaction runs and released by txn_commit, in one piece and in the order of the log. A transaction
 * that ends without a commit, because it has to restart, releases nothing.
 *
 * A command's event stands in the table of server/run/events.c, and is reported for each key that the command has changed; "del"
 * follows by itself when the key has gone. What does not fit a row calls txn_event. While nobody listens all of this costs a branch.
 */
#ifndef CAIRN_ENGINE_SET_TXN_EVENTS_H
#define CAIRN_ENGINE_SET_TXN_EVENTS_H

#include "base/slice.h"
#include "base/types.h"

struct set;
struct txn;

enum event_class {
    EVENT_GENERIC = 1 << 0,
    EVENT_STRING = 1 << 1,
    EVENT_LIST = 1 << 2,
    EVENT_SET = 1 << 3,
    EVENT_HASH = 1 << 4,
    EVENT_ZSET = 1 << 5,
    EVENT_EXPIRED = 1 << 6,
    EVENT_EVICTED = 1 << 7,
    EVENT_STREAM = 1 << 8,
    EVENT_MODULE = 1 << 9,
    EVENT_MISS = 1 << 10, /* a reader found no such key */
    EVENT_NEW = 1 << 11,
};

/* What a command reports for each key that it has changed. */
struct event_rule {
    const char *command;
    enum event_class class;
    const char *name; /* NULL: nothing but "del" */
    unsigned how;
};
enum {
    EVENT_THEN_DEL = 1,    /* also for a key that has gone: it lost its last element */
    EVENT_AND_EXPIRE = 2,  /* "expire" follows if the command gave the key an expiry */
    EVENT_OR_EXPIRE = 4,   /* "expire" in its place */
    EVENT_MISSES = 8,      /* a key that txn_read or txn_peek does not find is a miss, */
    EVENT_WRITE_MISSES = 16, /* or txn_write */
    EVENT_EACH = 32,       /* a key that was changed twice is reported twice */
    EVENT_REPLACES = 64,   /* a key made anew in place of an old one is not new */
};

/* The rule of the command that runs now; until the end of the command. NULL: nothing is reported. Borrowed. */
void txn_reports(struct txn *t, const struct event_rule *rule);

/*
 * Reports an event now, in place of the rule: after the change, in the order in which clients are to see them. "del" follows if the key
 * has gone, unless it went elsewhere (txn_event_moved). The name lives for ever.
 */
void txn_event(struct txn *t, struct slice key, enum event_class class, const char *name);
void txn_event_moved(struct txn *t, unsigned db, struct slice key, enum event_class class, const char *name);

/*
 * Something that the server sends when the transaction commits. Exactly one of the two functions is called, and it may free the output.
 * `release` runs under the release lock, which only leaf locks may follow. logged: the transaction wrote a frame, with its marks.
 */
struct txn_output {
    void (*release)(struct txn_output *output, bool logged);
    void (*discard)(struct txn_output *output);
};
void txn_add_output(struct txn *t, struct txn_output *output);

/* Releases an output that belongs to no transaction, so that it never falls between the outputs of one. */
void set_release_output(struct set *s, struct txn_output *output);

/*
 * The listener is called with the keys' slots locked, and takes leaf locks only. `changed` is called at the end of a command, and sends
 * nothing itself: it adds outputs. The others are called under the release lock.
 */
struct set_changes; /* the keys that a command or a transaction has changed */
bool set_changes_next(const struct set_changes *c, size_t *at, struct slice *key); /* *at is 0 at first; false: no more */
const void *set_changes_client(const struct set_changes *c);                      /* txn_options.client */
void set_changes_add_output(const struct set_changes *c, struct txn_output *output); /* only inside `changed` */

struct set_listener {
    void *context;
    void (*event)(void *context, unsigned db, enum event_class class, const char *name, struct slice key);
    void (*changed)(void *context, const struct set_changes *changes); /* by a command, at its end: their slots stay locked */
    void (*committed)(void *context, const struct set_changes *changes); /* by all commands of a transaction */
};
void set_listen(struct set *s, const struct set_listener *listener); /* before commands run */
/* Which classes of events are wanted, and whether changed keys are. Any thread, any time; it holds from the next command on. */
void set_listen_for(struct set *s, unsigned classes, bool changes);
/* Expired and evicted keys are reported whatever set_listen_for says: for who must know of keys that go without a command. */
void set_listen_for_lost(struct set *s, bool on);

#endif
