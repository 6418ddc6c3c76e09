/*
 * until_option.c - reads the values of --until and --before. The latter becomes the value "before ..." of the former.
 */
#include "tools/snapshot/timeline/until_option.h"

#include "base/clock.h"
#include "base/num.h"
#include "base/timestamp.h"
#include "tools/snapshot/common/progress.h"

#include <stdio.h>

#define BEFORE "before "

enum { TEXT_MAX = 256 };

enum err until_merge(const char **until_text, const char *before_text)
{
    static char text[TEXT_MAX];

    if (before_text == NULL)
        return OK;
    if (*until_text != NULL)
        return err_set(ERR_INVALID, "give only one of --until and --before");
    if (snprintf(text, sizeof text, BEFORE "%s", before_text) >= (int)sizeof text)
        return err_set(ERR_INVALID, "the value of --before is too long");
    *until_text = text;
    return OK;
}

enum err until_parse(const char *text, struct until *out)
{
    struct until u = {.wanted = true, .latest = strcmp(text, "latest") == 0, .time_ms = INT64_MAX, .position = UINT64_MAX};
    bool before = strncmp(text, BEFORE, strlen(BEFORE)) == 0;
    const char *value = before ? text + strlen(BEFORE) : text;
    char time[PROGRESS_TEXT_MAX];
    struct moment m;

    if (moment_parse(value, clock_ms(CLOCK_REALTIME), &m)) {
        printf("--%s '%s' is %s UTC\n", before ? "before" : "until", value, timestamp_format(m.time_ms, time));
        u.time_ms = m.time_ms - before;
        u.may_wait = m.relative;
    } else if (before && moment_entry_parse(value, &u.entry)) {
        u.before_entry = u.may_wait = true;
    } else if (before) {
        return err_set(ERR_INVALID, "--before takes an entry that \"cairn-snapshot log\" prints, or a time; not '%s'", value);
    } else if (num_parse_u64(slice_str(text), &u.position)) {
        printf("--until %s is a position in the log\n", text);
    } else if (!u.latest && strcmp(text, "all") != 0) {
        return err_set(ERR_INVALID, "--until takes a time, as " MOMENT_EXAMPLES ", or a position, latest or all; not '%s'", text);
    }
    *out = u;
    return OK;
}

const char *until_describe(const struct until *u, char out[UNTIL_TEXT_MAX])
{
    char text[MOMENT_TEXT_MAX];

    if (!u->wanted)
        snprintf(out, UNTIL_TEXT_MAX, "without --until");
    else if (u->before_entry)
        snprintf(out, UNTIL_TEXT_MAX, "with --before %s", moment_entry_format(u->entry, text));
    else if (u->position != UINT64_MAX) /* each node has positions of its own */
        snprintf(out, UNTIL_TEXT_MAX, "with --until and a position");
    else
        snprintf(out, UNTIL_TEXT_MAX, "with --until %s", u->time_ms == INT64_MAX ? "all" : moment_format(u->time_ms, text));
    return out;
}
