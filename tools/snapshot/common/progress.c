/*
 * progress.c - see progress.h.
 */
#include "tools/snapshot/common/progress.h"

#include "base/clock.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { PRINT_US = 200000, BAR_CHARS = 16 };

const char *progress_bytes(uint64_t bytes, char out[PROGRESS_TEXT_MAX])
{
    static const char *const units[] = {"bytes", "kB", "MB", "GB", "TB"};
    double size = (double)bytes;
    int unit = 0;

    while (size >= 1000 && unit < 4) {
        size /= 1000;
        unit++;
    }
    snprintf(out, PROGRESS_TEXT_MAX, unit == 0 ? "%.0f %s" : "%.1f %s", size, units[unit]);
    return out;
}

/* A terminal that can clear a line. */
static bool has_terminal(void)
{
    const char *kind = getenv("TERM");

    return isatty(STDERR_FILENO) && kind != NULL && strcmp(kind, "dumb") != 0;
}

const char *progress_time(int64_t unix_ms, char out[PROGRESS_TEXT_MAX])
{
    time_t seconds = (time_t)(unix_ms / 1000);
    struct tm utc;

    gmtime_r(&seconds, &utc);
    strftime(out, PROGRESS_TEXT_MAX, "%Y-%m-%d %H:%M:%S", &utc);
    return out;
}

void progress_start(struct progress *p)
{
    p->done = 0;
    p->limit = (struct rate_limit){0};
    p->began_us = clock_us(CLOCK_MONOTONIC);
    p->printed_us = 0;
    p->shown = has_terminal();
}

static const char *amount(const struct progress *p, uint64_t n, char out[PROGRESS_TEXT_MAX])
{
    if (p->unit == NULL)
        return progress_bytes(n, out);
    snprintf(out, PROGRESS_TEXT_MAX, "%" PRIu64 " %s", n, p->unit);
    return out;
}

static void print(struct progress *p, int64_t now)
{
    char done[PROGRESS_TEXT_MAX], total[PROGRESS_TEXT_MAX], rate[PROGRESS_TEXT_MAX];
    double seconds = (double)(now - p->began_us + 1) / 1e6, speed = (double)p->done / seconds;

    p->printed_us = now;
    if (!p->shown)
        return;
    if (p->total > 0)
        fprintf(stderr, "\r\033[K%s: [%-*.*s] %s of %s, %s/s, %.0f s left", p->what, BAR_CHARS, (int)(p->done * BAR_CHARS / p->total),
                "################", amount(p, p->done, done), amount(p, p->total, total), amount(p, (uint64_t)speed, rate),
                p->total > p->done && speed > 0 ? (double)(p->total - p->done) / speed : 0);
    else
        fprintf(stderr, "\r\033[K%s: %s, %s/s", p->what, amount(p, p->done, done), amount(p, (uint64_t)speed, rate));
}

void progress_add(struct progress *p, uint64_t n)
{
    int64_t now = clock_us(CLOCK_MONOTONIC);

    p->done += n;
    rate_limit_set(&p->limit, p->rate_max, p->began_us);
    rate_limit_charge(&p->limit, n, now);
    clock_nap_us(rate_limit_delay_us(&p->limit, now));
    now = clock_us(CLOCK_MONOTONIC);
    if (now - p->printed_us >= PRINT_US)
        print(p, now);
}

double progress_stop(struct progress *p)
{
    double seconds = (double)(clock_us(CLOCK_MONOTONIC) - p->began_us) / 1e6;

    if (p->shown)
        fprintf(stderr, "\r\033[K");
    return seconds > 0.001 ? seconds : 0.001;
}
