/*
 * dump_file.h - an RDB file, append-only file or append-only directory of Redis, loaded into a temporary cairn-server.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_RESTORE_DUMP_FILE_H
#define CAIRN_TOOLS_SNAPSHOT_RESTORE_DUMP_FILE_H

#include "tools/snapshot/restore/findings.h"
#include "tools/snapshot/restore/helper.h"

struct dump_file {
    struct helper *server; /* has all keys that Cairn supports */
    char dir[VFS_PATH_MAX];
};

/* Keys and commands that Cairn does not support are added to *f, and are no error. program: as in struct helper_options. */
enum err dump_file_open(struct dump_file *d, const char *path, const char *program, struct findings *f) WARN_UNUSED;
void dump_file_close(struct dump_file *d); /* after a successful open */

#endif
