/*
 * entry.h - the effects of the archived log as `cairn-snapshot log` shows them: which ones a search selects, and how they are printed.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_TIMELINE_ENTRY_H
#define CAIRN_TOOLS_SNAPSHOT_TIMELINE_ENTRY_H

#include "base/buf.h"
#include "engine/set/slot/journal.h"

struct entry_filter {
    const char *commands; /* names separated by commas, in any case; NULL: all */
    const char *keys;     /* a glob pattern; NULL: all */
    long db;              /* -1: all */
};

/*
 * `text` is the effect's RESP text. MULTI, EXEC and the like never match. FLUSHDB and SWAPDB match every key pattern, because they concern
 * every key.
 */
bool entry_matches(const struct entry_filter *f, const struct journal_effect *effect, struct slice text);

/*
 * Makes the list of names to search for, as a C string in *effects: `commands`, and whatever they are logged as. Appends a line to *notes
 * for each command that the log does not hold under its own name.
 */
void entry_filter_expand(const char *commands, struct buf *effects, struct buf *notes);

/* Appends the command on one line, quoted as redis-cli reads it. Unless `whole`, long arguments and long lists of them are shortened. */
void entry_format(struct slice text, bool whole, struct buf *out);

#endif
