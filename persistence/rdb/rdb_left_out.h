/*
 * rdb_left_out.h - the list of keys and commands that an import or a full sync leaves out. It is a text file with one line for each:
 *
 *     db 0 array "name"
 */
#ifndef CAIRN_PERSISTENCE_RDB_RDB_LEFT_OUT_H
#define CAIRN_PERSISTENCE_RDB_RDB_LEFT_OUT_H

#include <stdio.h>

#include "base/buf.h"

enum { RDB_LEFT_OUT_LINES_MAX = 1 << 20 };

struct rdb_left_out {
    const char *dir, *name; /* of the file, which the first entry creates; borrowed. The rest is zero at first */
    uint64_t count;         /* also of those that the file has no room for */
    struct buf key;         /* of the last entry: quoted, escaped and terminated by a zero byte */
    int error;              /* the errno of a failed write of the file, or 0 */
    FILE *file;
};

/* what: "array", "module", "command ARSET". A file that cannot be written is logged, and the count stays right. */
void rdb_left_out_add(struct rdb_left_out *list, unsigned db, struct slice key, const char *what);

/* Closes the file and keeps the count. May be called more than once. */
void rdb_left_out_close(struct rdb_left_out *list);

#endif
