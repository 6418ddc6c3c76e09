/*
 * until.c - reads the value of --until.
 */
#include "tools/snapshot/until.h"

#include "base/num.h"

#include <stdlib.h>
#include <time.h>

enum err until_parse(const char *text, struct until *out)
{
    static const char *const formats[] = {"%Y-%m-%d %H:%M:%S", "%Y-%m-%dT%H:%M:%S", "%Y-%m-%d %H:%M"};
    struct until u = {.wanted = true, .latest = strcmp(text, "latest") == 0, .time_ms = INT64_MAX, .position = UINT64_MAX};

    *out = u;
    if (u.latest || strcmp(text, "all") == 0 || num_parse_u64(slice_str(text), &out->position))
        return OK;
    for (size_t i = 0; i < sizeof formats / sizeof *formats; i++) {
        struct tm utc = {0};
        const char *end = strptime(text, formats[i], &utc);
        double fraction = 0;

        if (end == NULL)
            continue;
        if (*end == '.')
            fraction = strtod(end, (char **)&end);
        if (*end != '\0' && strcmp(end, "Z") != 0 && strcmp(end, " UTC") != 0)
            continue;
        u.time_ms = (msec_t)timegm(&utc) * 1000 + (msec_t)(fraction * 1000 + 0.5);
        *out = u;
        return OK;
    }
    return err_set(ERR_INVALID, "--until takes a time in UTC, as '2026-12-31 23:59:59', a position, latest or all; not '%s'", text);
}
