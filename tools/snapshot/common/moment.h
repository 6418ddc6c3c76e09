/*
 * moment.h - times and log entries as operators write them.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_COMMON_MOMENT_H
#define CAIRN_TOOLS_SNAPSHOT_COMMON_MOMENT_H

#include "base/types.h"
#include "persistence/timeline/until.h"

#define MOMENT_EXAMPLES "'2026-12-31 23:59:59' (UTC), '2026-12-31T23:59:59+02:00', '2026-12-31', a backup's name, now, '10 minutes ago'"

enum { MOMENT_TEXT_MAX = 48 };

struct moment {
    msec_t time_ms; /* Unix time */
    bool relative;  /* it was given as "now" or "... ago" */
};

/*
 * Accepts what base/timestamp.h does, a backup's name (20261231-235959 or 20261231-235959-123), @UNIX-SECONDS, "now", and one or more
 * amounts followed by "ago" ("10 minutes ago", "1h 30m ago", "an hour ago"). A plain number is not a time.
 */
bool moment_parse(const char *text, msec_t now_ms, struct moment *out);
/* "2026-12-31T23:59:59.123Z", which moment_parse reads back. */
const char *moment_format(msec_t time_ms, char out[MOMENT_TEXT_MAX]);

bool moment_entry_parse(const char *text, struct moment_entry *out);
const char *moment_entry_format(struct moment_entry entry, char out[MOMENT_TEXT_MAX]);

#endif
