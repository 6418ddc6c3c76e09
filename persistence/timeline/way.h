/*
 * way.h - the archived runs that lead from a node of a backup to a moment.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_WAY_H
#define CAIRN_PERSISTENCE_TIMELINE_WAY_H

#include "persistence/timeline/sources.h"

/* Reads no frames. ERR_NOT_FOUND: the archive does not reach the moment; *gap: because a part in between is missing. */
enum err way_check(const struct source *s, bool *gap) WARN_UNUSED;

/* The time after which the archive lacks a part of the log that leads to `r`; 0: there is no such gap. */
msec_t way_gap_before(const struct catalog *c, const struct catalog_run *r);

struct way {
    const struct source *source;
    lsn_t at, limit; /* limit: how far the present run is followed */
    msec_t at_ms;    /* the archive is complete until this time; 0: not known */
};

struct way way_begin(const struct source *s);

/* Finds the run that has the frames from w->at to w->limit, or NULL at the end of the way. The caller advances w->at. */
enum err way_next(struct way *w, const struct catalog_run **out) WARN_UNUSED;

#endif
