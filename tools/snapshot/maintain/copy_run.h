/*
 * copy_run.h - compares the two copies of an archived run, so that push and pull neither set one back nor mix them.
 *
 * The texts of the runs must have been read, in sides->runs and in sides->to. Each function takes any object of the run.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_MAINTAIN_COPY_RUN_H
#define CAIRN_TOOLS_SNAPSHOT_MAINTAIN_COPY_RUN_H

#include "tools/snapshot/maintain/copy_check.h"

/* Whether the source's segments end before those of the destination. This needs no texts. */
bool copy_run_has_less(const struct copy_sides *sides, const struct object *o);

/* Whether the source's run ends at an earlier position than the destination's, in whatever pieces they have it. */
bool copy_run_ends_earlier(const struct copy_sides *sides, const struct object *o);

/* Whether the source's version of this object may be older than the destination's text of the run. */
bool copy_run_is_older(const struct copy_sides *sides, const struct object *o);

/* Whether the object is the notes of a cluster's master, and may lack changes of slots for which the destination's text would vouch. */
bool copy_run_has_stale_notes(const struct copy_sides *sides, const struct object *o, struct slice content);

/*
 * Whether a segment of one side begins inside a segment of the other. A node that starts and does not find its run archives its log again,
 * often under the same name, but in larger pieces. A truncated segment can look the same.
 */
bool copy_run_is_recut(const struct copy_sides *sides, const struct object *o);

#endif
