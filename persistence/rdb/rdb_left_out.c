/*
 * rdb_left_out.c - writes the list. Key names are quoted as redis-cli quotes them, so each entry stays on one line.
 */
#include "persistence/rdb/rdb_left_out.h"

#include <errno.h>
#include <limits.h>
#include <string.h>

#include "base/log.h"
#include "persistence/rdb/rdb_quote.h"

enum { KEY_SHOWN_MAX = 1024 };

static void write_failed(struct rdb_left_out *list)
{
    list->error = errno;
    log_event(LOG_WARNING, "import: cannot write %s/%s: %s", list->dir, list->name, strerror(list->error));
}

void rdb_left_out_add(struct rdb_left_out *list, unsigned db, struct slice key, const char *what)
{
    rdb_quote(key, KEY_SHOWN_MAX, &list->key);
    if (list->count == 0) {
        char path[PATH_MAX];

        snprintf(path, sizeof path, "%s/%s", list->dir, list->name);
        list->file = fopen(path, "we");
        if (list->file == NULL)
            write_failed(list);
    }
    if (list->file != NULL && list->error == 0 && list->count < RDB_LEFT_OUT_LINES_MAX &&
        fprintf(list->file, "db %u %s %s\n", db, what, (const char *)list->key.data) < 0)
        write_failed(list);
    list->count++;
}

void rdb_left_out_close(struct rdb_left_out *list)
{
    if (list->file != NULL && fclose(list->file) != 0)
        write_failed(list);
    list->file = NULL;
    buf_free(&list->key);
}
