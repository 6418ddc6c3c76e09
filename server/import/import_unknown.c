/*
 * import_unknown.c - keys and commands that Cairn does not support. An import reads on after them, so that one start lists them all. Then
 * it refuses the data, or serves the rest if import-skip-unknown allows it.
 *
 * All are listed in a file in the data directory, and the first ones in the log too.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/log.h"
#include "server/import/import_priv.h"

enum { LOGGED_MAX = 20 };

void import_unknown(struct import *i, unsigned db, struct slice key, const char *what, uint64_t offset)
{
    char place[40] = "";

    if (offset > 0)
        snprintf(place, sizeof place, " offset=%" PRIu64, offset);
    rdb_left_out_add(&i->unknown, db, key, what);
    if (i->unknown.count <= LOGGED_MAX)
        log_event(LOG_WARNING, "import: not known to this version: %s %s: db=%u%s of %s", what, (const char *)i->unknown.key.data, db,
                  place, i->files[i->current].path);
}

enum err import_unknown_end(struct import *i)
{
    struct rdb_left_out *list = &i->unknown;

    rdb_left_out_close(list);
    if (list->count == 0)
        return OK;
    if (list->error != 0) /* the list is the only record of what is left out, also for cairn-snapshot */
        return err_set(ERR_IO, "cannot write %s/%s: %s", list->dir, list->name, strerror(list->error));
    if (i->skip_unknown) {
        log_event(LOG_WARNING, "import: left out: unknown=%" PRIu64 " list=%s/%s", list->count, list->dir, list->name);
        return OK;
    }
    return err_set(ERR_INVALID,
                   "%" PRIu64 " keys or commands are not known to this version: %s/%s has all. Delete them in Redis (commands "
                   "of an append-only file: BGREWRITEAOF there), or leave them out with --import-skip-unknown yes",
                   list->count, list->dir, list->name);
}
