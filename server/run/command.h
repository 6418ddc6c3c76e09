/*
 * command.h - commands are data: a row per command binds a name to its function and its facts.
 *
 * Each type has one table (server/cmd/collection/cmd_hash.c: cmd_hash_table). The facts that Redis publishes about a command
 * (arity, flags, key positions, categories, summary) come from server/cmd/commands.tsv, compiled in at build time.
 */
#ifndef CAIRN_SERVER_RUN_COMMAND_H
#define CAIRN_SERVER_RUN_COMMAND_H

#include "base/err.h"
#include "base/slice.h"

struct call;

/* What a command reads of each of its keys (access.h). A row names exactly one of these, or none if the command is COMMAND_NO_TXN. */
enum access {
    ACCESS_NONE,
    ACCESS_ANY,                /* any part of the value, or all of it (GET, LRANGE); the safe choice */
    ACCESS_FEW,                /* the record, and about one element or chunk for every two words (TTL, LPUSH) */
    ACCESS_COUNT,              /* FEW, but ANY if a count follows the key (LPOP) */
    ACCESS_NAMES,              /* the fields or members that the words after the key name (HMGET) */
    ACCESS_NAMES_VALUES,       /* the same for the first word of each pair (HSET) */
    ACCESS_SCORES_NAMES,       /* the same for the second word of each pair (ZADD) */
    ACCESS_FIELDS_VALUES,      /* FEW, with pairs of fields and values after the keyword FIELDS and their number (HSETEX) */
    ACCESS_ENTRY,              /* FEW, and all its words make one element (XADD) */
    ACCESS_OVERWRITE,          /* it replaces or deletes the key, so it reads at most the record (MSET, DEL) */
    ACCESS_OVERWRITE_IF_PLAIN, /* OVERWRITE if at most an expiry time follows the key and the value, otherwise ANY (SET) */
    /* Two commands without keys or a transaction of their own affect what others read: */
    ACCESS_QUEUE,  /* it reads what the queued commands read (EXEC) */
    ACCESS_SELECT, /* the keys of later commands are in another database */
    ACCESS_MASK = 15,
};

enum { /* How the executor runs it, beyond what the facts say. */
    COMMAND_NO_TXN = 1 << 4,       /* gets no transaction of its own: PING, CONFIG, SCAN, DBSIZE, FLUSHALL ... Inside EXEC or a script it
                                    * runs apart (inside.h), unless it is ALONE, WALKS, FLUSHES or CONNECTION */
    COMMAND_SLOW = 1 << 5,         /* may take long or wait for the disk: always run on a pool thread (KEYS, SCAN, SAVE) */
    COMMAND_LONG = 1 << 6,         /* SLOW, and waits for other nodes: on a thread beside the pool's */
    COMMAND_REPORTS = 1 << 7,      /* SLOW, and only makes a reply, so the pool skips it if the client has left (INFO) */
    COMMAND_CONNECTION = 1 << 8,   /* changes the connection itself; run by server/run directly (MULTI, EXEC, AUTH, HELLO, QUIT) */
    COMMAND_ALONE = 1 << 9,        /* NO_TXN, and inside EXEC it runs with the slots locked: it waits neither for a slot nor for
                                    * a lock whose owner may do so */
    COMMAND_WALKS = 1 << 10,       /* NO_TXN, and lists or counts keys of any slot (KEYS, SCAN): inside EXEC every slot is locked */
    COMMAND_WALKS_ALL = 1 << 11,   /* WALKS, and may have to wait for any slot, so only some run at once (set_walk_begin) */
    COMMAND_FLUSHES = 1 << 12,     /* NO_TXN, and empties or swaps databases: as WALKS, and the writer is stopped too (txn_stop_writer) */
    COMMAND_NEEDS_VARY = 1 << 13,  /* NO_TXN, and its words decide what it needs inside EXEC: its table's `needs` tells (DEBUG) */
    COMMAND_REPEATABLE = 1 << 14,  /* NO_TXN, but a restart of its EXEC leaves no trace of it, so that may begin on a worker (PING) */
    COMMAND_CONFIGURES = 1 << 15,  /* NO_TXN, and takes the settings' lock, which EXEC must take before its slots (CONFIG SET) */
    COMMAND_ALL_SLOTS = 1 << 16,   /* its transaction holds every slot if a BY or GET pattern names other keys (SORT) */
    COMMAND_ROAMS = 1 << 17,       /* a script: it may touch keys that it did not name (txn_roam) */
    COMMAND_ANY_DB = 1 << 18,      /* it may use its keys in other databases than the selected one (MOVE) */
    COMMAND_TOUCHES = 1 << 19,     /* it counts as a use of its keys even after CLIENT NO-TOUCH */
    COMMAND_ADDS_NAMES = 1 << 20,  /* it may store a word as a name in a stream although it is not FACT_DENYOOM (XCLAIM) */
    COMMAND_NOT_QUEUED = 1 << 21,  /* runs at once also between MULTI and EXEC (EXEC, DISCARD, MULTI, WATCH, QUIT, RESET) */
    COMMAND_PREPARES = 1 << 22,    /* on a thread that may wait it is first run with no slot locked and txn NULL: what takes long and
                                    * needs no keys it leaves in executor.prepared. Not inside EXEC */
    COMMAND_STEPWISE = 1 << 23,    /* logs each step that it completes, and keeps those steps after an error of the disk (interrupted.h) */
    COMMAND_RENAMED = 1 << 24,     /* set by registry_rename: clients know no command by its own name */
};

enum inside { /* What a command needs inside EXEC or a script (inside.h); each of the first three includes those before it. */
    INSIDE_KEYS,      /* the slots of its keys, if it has any */
    INSIDE_ALL_SLOTS,
    INSIDE_NO_WRITER, /* txn_stop_writer too */
    INSIDE_APART,     /* no slot may be locked */
};

struct command_binding {
    const char *name; /* lower case; a subcommand is "config|get" */
    enum err (*run)(struct call *c);
    unsigned how;     /* one ACCESS_* and any COMMAND_*, joined by | */
};

struct command_table {
    const struct command_binding *rows;
    size_t count;
    enum inside (*needs)(const struct slice *argv, size_t argc); /* for its rows with COMMAND_NEEDS_VARY; the arity fits */
};

#define COMMAND_TABLE_WITH_NEEDS(rows_, needs_) {(rows_), sizeof(rows_) / sizeof(rows_)[0], (needs_)}
#define COMMAND_TABLE(rows_) COMMAND_TABLE_WITH_NEEDS(rows_, NULL)

#endif
