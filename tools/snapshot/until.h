/*
 * until.h - the moment at which a point-in-time recovery ends.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_UNTIL_H
#define CAIRN_TOOLS_SNAPSHOT_UNTIL_H

#include "base/err.h"
#include "base/types.h"

#include <stdbool.h>

/* Zeroed: the backup as it is. */
struct until {
    bool wanted;
    bool latest;       /* of a cluster, plan.h makes that a time */
    msec_t time_ms;    /* changes of later times are left out; INT64_MAX: everything that was archived */
    uint64_t position; /* and those that end after it; UINT64_MAX: any */
};

/* "2026-12-31 23:59:59", with fractions or not, in UTC; a position; "latest" or "all". */
enum err until_parse(const char *text, struct until *out) WARN_UNUSED;

#endif
