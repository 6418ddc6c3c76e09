/*
 * findings.h - the lines that `inspect` and `import` print about what Cairn does not support, and their counts.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_RESTORE_FINDINGS_H
#define CAIRN_TOOLS_SNAPSHOT_RESTORE_FINDINGS_H

#include "base/buf.h"

enum finding { FINDING_KEY, FINDING_COMMAND, FINDING_DIRECTIVE, FINDING_FUNCTION, FINDING_NOT_INSPECTED, FINDING_NOTE, FINDINGS };

enum { FINDINGS_KEYS_SHOWN = 100 };

struct findings {
    uint64_t keys_shown_max;
    uint64_t counts[FINDINGS];
};

/* Prints one line to standard output. Control characters in it are replaced, because the text comes from another server. */
void findings_add(struct findings *f, enum finding kind, const char *format, ...) __attribute__((format(printf, 3, 4)));

/* Prints how many keys were not shown, if any. */
void findings_end(const struct findings *f);

/* Appends the text in double quotes, escaped as in redis.conf and redis-cli. */
void findings_quote(struct buf *out, struct slice text);

#endif
