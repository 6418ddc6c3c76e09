/*
 * until.h - recovery to a moment: the log of a backup is continued with what masters have archived (persistence/archive.h).
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_UNTIL_H
#define CAIRN_TOOLS_SNAPSHOT_UNTIL_H

#include "persistence/history.h"
#include "tools/snapshot/repository.h"

/* Zeroed: the backup as it is. */
struct until {
    bool wanted;
    bool latest;        /* of a cluster, masters.h makes that a time */
    msec_t time_ms;     /* changes of later times are left out; INT64_MAX: everything that was archived */
    uint64_t position;  /* and those that end behind it; UINT64_MAX: any */
    /* Of a cluster's node; else NULL. Slots may have moved to it since the backup: */
    bool *slots;        /* those that it had then */
    bool takes_slots;   /* others that get keys on the way are added; false: they are an error */
};

/* "2026-12-31 23:59:59", with fractions or not, in UTC; a position; "latest" or "all". */
enum err until_parse(const char *text, struct until *out) WARN_UNUSED;

/*
 * The backup to begin with. name: "latest" is the newest one that is not later than the moment. node: whose position counts. text: as
 * above, NULL: the backup as it is.
 */
struct until_options {
    const char *name, *text;
    size_t node;
};
enum err until_load(const struct repository *r, const struct until_options *o, struct until *u, struct manifest *out) WARN_UNUSED;

/* Adds to the log in `dir`, which ends at `cut`. ERR_NOT_FOUND: the archive does not reach that moment; the text says what it has. */
enum err until_continue(const struct repository *r, const struct until *u, const char *dir, uint64_t cut) WARN_UNUSED;

/* The time until which the log that goes on from a backup is archived. ERR_NOT_FOUND: none of it is. */
enum err until_reach(const struct repository *r, const struct history *backup, uint64_t cut, msec_t *out) WARN_UNUSED;

#endif
