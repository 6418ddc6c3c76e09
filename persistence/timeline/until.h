/*
 * until.h - the moment at which a point-in-time recovery ends.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_UNTIL_H
#define CAIRN_PERSISTENCE_TIMELINE_UNTIL_H

#include "base/types.h"

#include <stddef.h>

struct catalog;
struct frame;

/* One atomic change in the archived log, written as "1a2b3c4d:12345". */
struct moment_entry {
    uint32_t history; /* the first eight digits of the replication ID under which it was written */
    lsn_t position;   /* where its frame begins */
};

static inline struct moment_entry moment_entry_of(uint64_t history_number, lsn_t position)
{
    return (struct moment_entry){.history = (uint32_t)(history_number >> 32), .position = position};
}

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

/* Whether the restore ends before this frame, of which it would take the part up to `end`. */
bool until_excludes(const struct until *u, const struct frame *f, lsn_t end);

/* Whether the entry is a write of this history's own master. */
bool until_entry_is_of(const struct catalog *c, size_t history, struct moment_entry entry);

/* Whether the log of `history` contains the entry, as its own write or as that of an ancestor. */
bool until_leads_through(const struct catalog *c, size_t history, struct moment_entry entry);

static inline struct until until_time(msec_t time_ms)
{
    return (struct until){.wanted = true, .time_ms = time_ms, .position = UINT64_MAX};
}

#endif
