/*
 * coverage.h - the times at which a search of the archived log may have missed a change.
 *
 * The masters of a cluster archive at different times, so its archive is complete only as far as that of the slowest one.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_TIMELINE_COVERAGE_H
#define CAIRN_TOOLS_SNAPSHOT_TIMELINE_COVERAGE_H

#include "persistence/timeline/catalog.h"

struct coverage {
    const struct catalog *catalog;
    size_t owner; /* CATALOG_NONE: all */
    msec_t since_ms, until_ms;
};

/* Writes a warning for each such time to standard error, and for each owner the end of its archive if that is before until_ms. */
void coverage_print(const struct coverage *c);

/* Returns the time at which an archive that ends before until_ms should grow; 0 if none is expected to. */
msec_t coverage_next_round(const struct coverage *c);

/* ERR_NOT_FOUND: an archive ends before until_ms, or only some masters of a cluster have archived a part of the time. */
enum err coverage_check(const struct coverage *c) WARN_UNUSED;

#endif
