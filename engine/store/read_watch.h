/*
 * read_watch.h - what RocksDB's file system sees while a cursor moves; for engine/store only. cursor.c explains why it asks.
 *
 * A watch belongs to the thread that has begun it. On a thread without one, the functions for the file system do nothing.
 */
#ifndef CAIRN_ENGINE_STORE_READ_WATCH_H
#define CAIRN_ENGINE_STORE_READ_WATCH_H

#include <stdbool.h>
#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

struct read_watch {
    bool refuses;     /* every read is to fail, as for a thread that must not wait */
    bool notes_files; /* `entered` is wanted */
    bool has_entered; /* the iterator has entered a file, and has read nothing since */
    char *failure;    /* RocksDB's text of the first read or open that failed; NULL: none */
    char **entered;   /* the paths of the files that were entered and then read */
    size_t entered_count;
};

void read_watch_begin(struct read_watch *w); /* clears it first */
void read_watch_end(void);
void read_watch_clear(struct read_watch *w); /* frees what it has seen */

/* ---- For the file system ---- */

bool read_watch_refuses(void);
void read_watch_note_open(void); /* counts as entering, because an iterator does not report a file whose footer or index is damaged */
void read_watch_note_read(const char *path);
bool read_watch_wants_failure(void);
void read_watch_note_failure(char *take_text); /* only if it is wanted */

#ifdef __cplusplus
}
#endif

#endif
