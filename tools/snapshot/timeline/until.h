/*
 * until.h - the moment at which a point-in-time recovery ends.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_TIMELINE_UNTIL_H
#define CAIRN_TOOLS_SNAPSHOT_TIMELINE_UNTIL_H

#include "base/err.h"
#include "tools/snapshot/common/moment.h"

struct frame;

/* Zeroed: the backup as it is. */
struct until {
    bool wanted;
    bool latest;       /* of a cluster, plan.h makes that a time */
    msec_t time_ms;    /* changes of later times are left out; INT64_MAX: everything that was archived */
    uint64_t position; /* and those that end after it; UINT64_MAX: any */
    bool may_wait;     /* the moment may be so recent that the archive has yet to reach it */
    /* --before ENTRY: the log that has the entry ends exactly before it, and all others at time_ms, which recent.h sets */
    bool before_entry;
    bool before_flush; /* that entry empties a database */
    struct moment_entry entry;
};

#define UNTIL_BEFORE_ROW(text) \
    {"--before", NULL, OPTION_TEXT, text, "ENTRY", "like --until, but stop just before this entry of \"log\", or before this time"}

/* If --before was given, makes *until_text stand for it. Both together are an error. */
enum err until_merge(const char **until_text, const char *before_text) WARN_UNUSED;

/* A time (moment.h), a position, "latest" or "all". Prints how it has read a time. */
enum err until_parse(const char *text, struct until *out) WARN_UNUSED;

/* The option that leads to this moment, as in "with --until all". The text is the same for all nodes of a cluster. */
enum { UNTIL_TEXT_MAX = MOMENT_TEXT_MAX + 32 };
const char *until_describe(const struct until *u, char out[UNTIL_TEXT_MAX]);

/* Whether the restore ends before this frame, of which it would take the part up to `end`. */
bool until_excludes(const struct until *u, const struct frame *f, lsn_t end);

#endif
