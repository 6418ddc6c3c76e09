/*
 * progress.h - how far a long command is: a line that is written again and again on a terminal, nothing elsewhere; and its rate, which may
 * be limited.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_COMMON_PROGRESS_H
#define CAIRN_TOOLS_SNAPSHOT_COMMON_PROGRESS_H

#include "base/rate_limit.h"

#include <stdint.h>

struct progress {
    const char *what;
    const char *unit;    /* NULL: bytes */
    uint64_t total;      /* 0: not known */
    uint64_t rate_max;   /* a second; 0: as fast as it goes */
    uint64_t done;       /* the rest is private */
    int64_t began_us, printed_us;
    struct rate_limit limit;
    bool shown;
};

void progress_start(struct progress *p);
/* So much more is done. Sleeps if that was too fast. */
void progress_add(struct progress *p, uint64_t amount);
/* Clears the line. Returns the seconds it took, at least a thousandth. */
double progress_stop(struct progress *p);

/* "1.5 GB" */
enum { PROGRESS_TEXT_MAX = 32 };
const char *progress_bytes(uint64_t bytes, char out[PROGRESS_TEXT_MAX]);
/* "2026-12-31 23:59:59", UTC */
const char *progress_time(int64_t unix_ms, char out[PROGRESS_TEXT_MAX]);
/* "2026-12-31 23:59:59.999", UTC */

#endif
