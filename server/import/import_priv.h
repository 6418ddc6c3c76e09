/*
 * import_priv.h - an import from inside: its files, and how far it has come.
 */
#ifndef CAIRN_SERVER_IMPORT_PRIV_H
#define CAIRN_SERVER_IMPORT_PRIV_H

#include "base/buf.h"
#include "base/err.h"
#include "base/types.h"
#include "persistence/rdb/rdb_left_out.h"
#include "server/replication/state/slot_imports.h"
#include "server/run/dialect.h"

struct node;

struct import_file {
    char *path;
    uint64_t bytes;
    bool base; /* an RDB file, or the manifest's base */
};

struct import {
    struct node *node;
    struct import_file *files; /* in the order they are read */
    size_t count, current;
    uint64_t total, done;      /* bytes: of all files; of those that are done */
    int fd;                    /* of the current one; -1: none */
    struct buf rest;           /* of the current one: read behind its RDB part, not looked at yet */
    uint64_t taken;            /* bytes of its RDB part */
    struct buf libraries;      /* of functions in it */
    uint64_t keys, expired, commands;
    struct rdb_left_out unknown;      /* keys and commands that this version cannot take */
    struct slot_imports slot_imports; /* atomic migrations into the node that wrote the files */
    enum json_dialect json;    /* of the server that wrote the RDB part; JSON_DIALECT_AUTO: not known */
    bool skip_unknown;         /* import-skip-unknown */
    msec_t began_ms, logged_ms;
};

/* import_find.c: fills i->files. ERR_NOT_FOUND: there is nothing; others: named on purpose and not there, a damaged manifest. */
enum err import_find(struct import *i, struct node *n) WARN_UNUSED;
/* Whether the first file begins with RDB data. ERR_CORRUPT: it does not, and cannot be an append-only file either. */
enum err import_first_is_rdb(const struct import *i, bool *out) WARN_UNUSED;

/* ---- server/import/import_folder.c ---- */

/* Whether the folder holds data of Cairn. */
enum err import_folder_has_data(const char *dir, bool *out) WARN_UNUSED;
/* Whether store/ has no files at all. An error counts as no. */
bool import_store_is_empty(const char *dir);
/* Throws away what an interrupted import left; *interrupted: there was one. */
enum err import_resume(struct node *n, bool *interrupted) WARN_UNUSED;
enum err import_mark_remove(struct node *n) WARN_UNUSED;
/* A first start: logs every dump in the folder that is not taken. i NULL: none is. */
void import_report_aside(struct node *n, const struct import *i);
/* Remembers the dumps that are there, and the ones that were imported. */
void import_note(struct node *n, const struct import *i);
/* Sets node_imports_leftover and warns if the directory has saved or imported this file before: its lost data may have been newer. */
void import_note_leftover(struct node *n, const char *path);
/* The folder has data: logs the dumps that somebody put there since. ERR_INVALID: --import names one that is not in these data. */
enum err import_not_needed(struct node *n) WARN_UNUSED;

/* ---- server/import/import_unknown.c ---- */

/* Lists something that is left out. what: "module", "command PFADD". offset: in the current file; 0: not known. */
void import_unknown(struct import *i, unsigned db, struct slice key, const char *what, uint64_t offset);
/* When all has been read. ERR_INVALID: something was left out, and nobody allowed it. */
enum err import_unknown_end(struct import *i) WARN_UNUSED;

enum err import_open(struct import *i, const struct import_file *f) WARN_UNUSED;
void import_shut(struct import *i);
enum err import_pull(void *context, uint8_t *out, size_t room, size_t *got) WARN_UNUSED;
/* bytes: of the current file. ERR_CLOSED: the node is to stop. */
enum err import_progress(struct import *i, uint64_t keys, uint64_t bytes) WARN_UNUSED;

/*
 * server/import/import_aof.c: runs the commands of the current file, which is open; i->rest comes first. last: of all files, whose torn
 * end is cut (aof-load-truncated). ERR_CORRUPT with the offset; ERR_CLOSED.
 */
enum err import_aof(struct import *i, struct node *n, bool last) WARN_UNUSED;
/* After the last file: deletes the keys of slot migrations that had not finished. Their source still has them. */
enum err import_drop_unfinished_slots(struct import *i, struct node *n) WARN_UNUSED;

#endif
