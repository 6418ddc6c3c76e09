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

enum { /* How the executor runs it, beyond what the facts say. */
    COMMAND_NO_TXN = 1,  /* gets no transaction of its own: PING, CONFIG, SCAN, DBSIZE, FLUSHALL ... Inside EXEC or a script it runs
                          * apart (inside.h), unless it is ALONE, WALKS, FLUSHES or CONNECTION */
    COMMAND_SLOW = 2,    /* may take long or wait for the disk: always run on a pool thread (KEYS, SCAN, SAVE) */
    COMMAND_CONNECTION = 4, /* changes the connection itself; run by server/run directly (MULTI, EXEC, AUTH, HELLO, QUIT) */
    COMMAND_WALKS = 2048,  /* NO_TXN, and lists or counts keys of any slot (KEYS, SCAN): inside EXEC it runs with every slot locked */
    COMMAND_WALKS_ALL = 131072, /* WALKS, and may have to wait for any slot, so only some run at once (set_walk_begin) */
    COMMAND_ALL_SLOTS = 16, /* in a transaction that holds every slot */
    COMMAND_ALONE = 32,     /* NO_TXN, and inside EXEC it runs with the slots locked: it waits neither for a slot nor for
                             * a lock whose owner may do so */
    COMMAND_FLUSHES = 32768, /* NO_TXN, and empties or swaps databases: as WALKS, and the writer is stopped too (txn_stop_writer) */
    COMMAND_NOT_QUEUED = 64, /* runs at once also between MULTI and EXEC (EXEC, DISCARD, MULTI, WATCH, QUIT, RESET) */
    COMMAND_PREPARES = 256, /* on a thread that may wait it is first run with no slot locked and txn NULL: what takes long and
                             * needs no keys it leaves in executor.prepared. Not inside EXEC */
    COMMAND_LONG = 512,      /* SLOW, and waits for other nodes: on a thread beside the pool's */
    COMMAND_ROAMS = 1024,    /* a script: it may touch keys that it did not name (txn_roam) */
    COMMAND_STEPWISE = 65536, /* logs each step that it completes, and keeps those steps after an error of the disk (interrupted.h) */
    COMMAND_RENAMED = 128,  /* set by registry_rename: clients know no command by its own name */
    /* Which arguments after the key name fields or members, so that these can be read ahead: */
    COMMAND_NAMES = 4096,         /* all (HMGET) */
    COMMAND_NAMES_VALUES = 8192,  /* the first of each pair (HSET) */
    COMMAND_SCORES_NAMES = 16384, /* the second of each pair (ZADD) */
};

struct command_binding {
    const char *name; /* lower case; a subcommand is "config|get" */
    enum err (*run)(struct call *c);
    unsigned how;     /* COMMAND_* */
};

struct command_table {
    const struct command_binding *rows;
    size_t count;
};

#define COMMAND_TABLE(rows_) {(rows_), sizeof(rows_) / sizeof(rows_)[0]}

#endif
