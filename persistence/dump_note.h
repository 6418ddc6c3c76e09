/*
 * dump_note.h - which dump files of a data folder the server knows, and where they came from: a small file cairn.dumps beside them.
 *
 *   written 104 1734567890.123456789 dump.rdb
 *
 * origin, bytes, time of the last change, name. A file that somebody put there later has another size or time: it is unknown, and
 * SAVE keeps it under another name before it writes its own.
 * Threads: one writer at a time.
 */
#ifndef CAIRN_PERSISTENCE_DUMP_NOTE_H
#define CAIRN_PERSISTENCE_DUMP_NOTE_H

#include "base/err.h"
#include "persistence/vfs.h"

enum dump_origin {
    DUMP_UNKNOWN,  /* or there is no such file */
    DUMP_FOUND,    /* was there when the notes began, or was left aside and reported */
    DUMP_IMPORTED, /* its data were taken over */
    DUMP_WRITTEN,  /* by this folder's server */
};

/* False: the folder is new, or of a version that kept no notes. */
bool dump_notes_exist(const char *dir);

/* name: in dir; may be a path below it, or from the root. */
enum dump_origin dump_origin(const char *dir, const char *name);

/* Whether its data were taken over; also when the file is not there any more. */
bool dump_was_imported(const char *dir, const char *name);

/* Whether its data were taken over, and the file has been changed since. */
bool dump_changed_since_import(const char *dir, const char *name);

/* Remembers the file as it is now. NULL: only makes the notes. */
enum err dump_note(const char *dir, const char *name, enum dump_origin origin) WARN_UNUSED;

/*
 * Before `name` is replaced: unless this server wrote it, it gets a second name, NAME.kept-YYYYMMDD-HHMMSS, which goes to `kept`.
 * ERR_NOT_FOUND: there is nothing to keep.
 */
enum err dump_keep(const char *dir, const char *name, char kept[VFS_PATH_MAX]) WARN_UNUSED;

#endif
