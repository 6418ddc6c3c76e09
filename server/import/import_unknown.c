/*
 * import_unknown.c - keys and commands that this version cannot take. An import goes on behind them, so that one start lists all; then
 * it refuses the data, or with import-skip-unknown serves the rest.
 *
 * All are in a file of the data folder, the first ones in the log too.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/log.h"
#include "persistence/vfs.h"
#include "server/import/import_priv.h"
#include "server/node/node_priv.h"

#define LIST_FILE "import-unknown.txt"

enum { LOGGED_MAX = 20, LISTED_MAX = 1 << 20, KEY_SHOWN_MAX = 1024 };

static void text_of(struct slice key, struct buf *out)
{
    buf_append_byte(out, '"');
    for (size_t i = 0; i < key.size && i < KEY_SHOWN_MAX; i++) {
        if (key.data[i] == '"' || key.data[i] == '\\')
            buf_append_format(out, "\\%c", key.data[i]);
        else if (key.data[i] >= ' ' && key.data[i] < 127)
            buf_append_byte(out, key.data[i]);
        else
            buf_append_format(out, "\\x%02x", key.data[i]);
    }
    buf_append_str(out, key.size > KEY_SHOWN_MAX ? "\"..." : "\"");
    buf_append_byte(out, 0);
}

void import_unknown(struct import *i, unsigned db, struct slice key, const char *what, uint64_t offset)
{
    struct buf text = {0};
    char path[VFS_PATH_MAX], place[40] = "";

    if (offset > 0)
        snprintf(place, sizeof place, " offset=%" PRIu64, offset);
    text_of(key, &text);
    vfs_path(path, i->node->dir, LIST_FILE);
    if (i->unknown == 0 && (i->unknown_list = fopen(path, "we")) == NULL)
        log_event(LOG_WARNING, "import: cannot write %s: %s", path, strerror(errno));
    if (i->unknown_list != NULL && i->unknown < LISTED_MAX)
        fprintf(i->unknown_list, "db %u %s %s\n", db, what, (const char *)text.data);
    if (i->unknown++ < LOGGED_MAX)
        log_event(LOG_WARNING, "import: not known to this version: %s %s: db=%u%s of %s", what, (const char *)text.data, db, place,
                  i->files[i->current].path);
    buf_free(&text);
}

enum err import_unknown_end(struct import *i)
{
    const char *dir = i->node->dir;

    if (i->unknown_list != NULL && fclose(i->unknown_list) != 0)
        log_event(LOG_WARNING, "import: %s/" LIST_FILE " is not complete: %s", dir, strerror(errno));
    i->unknown_list = NULL;
    if (i->unknown == 0)
        return OK;
    if (i->skip_unknown) {
        log_event(LOG_WARNING, "import: left out: unknown=%" PRIu64 " list=%s/" LIST_FILE, i->unknown, dir);
        return OK;
    }
    return err_set(ERR_INVALID,
                   "%" PRIu64 " keys or commands are not known to this version: %s/" LIST_FILE " has all. Delete them in Redis (commands "
                   "of an append-only file: BGREWRITEAOF there), or leave them out with --import-skip-unknown yes",
                   i->unknown, dir);
}
