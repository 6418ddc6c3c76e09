/*
 * moment.c - whatever could mean two times is refused: 01/02/2026, names of zones such as CST, months and years as amounts.
 */
#include "tools/snapshot/common/moment.h"

#include "base/num.h"
#include "base/timestamp.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define DIGITS "0123456789"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

enum { AMOUNT_DIGITS_MAX = 9, UNIX_DIGITS_MAX = 11 };

/* ---- Times ---- */

static bool name_parse(const char *text, msec_t *out)
{
    char iso[MOMENT_TEXT_MAX];
    size_t size = strlen(text);

    if (strspn(text, DIGITS) != 8 || text[8] != '-' || strspn(text + 9, DIGITS) != 6 ||
        (size != 15 && (size != 19 || text[15] != '-' || strspn(text + 16, DIGITS) != 3)))
        return false;
    snprintf(iso, sizeof iso, "%.4s-%.2s-%.2s %.2s:%.2s:%.2s.%.3s", text, text + 4, text + 6, text + 9, text + 11, text + 13,
             size == 19 ? text + 16 : "0");
    return timestamp_parse(iso, out);
}

/* Digits with an optional fraction; moves *at past them. */
static bool number_take(const char **at, size_t digits_max, double *out)
{
    size_t size = strspn(*at, DIGITS);

    if (size == 0 || size > digits_max)
        return false;
    if ((*at)[size] == '.' && strspn(*at + size + 1, DIGITS) > 0)
        size += 1 + strspn(*at + size + 1, DIGITS);
    *at += size;
    return num_parse_double(slice_of(*at - size, size), out);
}

static bool unix_parse(const char *text, msec_t *out)
{
    double seconds;

    if (*text++ != '@' || !number_take(&text, UNIX_DIGITS_MAX, &seconds) || *text != '\0')
        return false;
    *out = (msec_t)(seconds * 1000 + 0.5);
    return true;
}

static struct slice word_take(const char **at)
{
    const char *word = *at + strspn(*at, " ");
    size_t size = strspn(word, LETTERS);

    *at = word + size + strspn(word + size, " ");
    return slice_of(word, size);
}

/* 0: the word is no unit. */
static int unit_seconds(struct slice word)
{
    static const struct {
        int seconds;
        const char *names[5];
    } units[] = {
        {1, {"s", "sec", "secs", "second", "seconds"}}, {60, {"m", "min", "mins", "minute", "minutes"}},
        {3600, {"h", "hr", "hrs", "hour", "hours"}},    {86400, {"d", "day", "days"}},
        {7 * 86400, {"w", "week", "weeks"}},
    };

    for (size_t i = 0; i < sizeof units / sizeof *units; i++)
        for (size_t k = 0; k < sizeof units->names / sizeof *units->names && units[i].names[k] != NULL; k++)
            if (slice_is(word, units[i].names[k]))
                return units[i].seconds;
    return 0;
}

static bool relative_parse(const char *text, msec_t now_ms, msec_t *out)
{
    const char *at = text;
    double ago_ms = 0;

    if (slice_is(word_take(&at), "now") && *at == '\0') {
        *out = now_ms;
        return true;
    }
    for (at = text + strspn(text, " ");;) {
        double amount = 1;
        const char *after;
        int seconds;

        if (*at >= '0' && *at <= '9') {
            if (!number_take(&at, AMOUNT_DIGITS_MAX, &amount))
                return false;
        } else {
            struct slice article = word_take(&at);

            if (!slice_is(article, "a") && !slice_is(article, "an"))
                return false;
        }
        seconds = unit_seconds(word_take(&at));
        ago_ms += amount * seconds * 1000;
        if (seconds == 0 || ago_ms > (double)now_ms)
            return false;
        after = at;
        if (slice_is(word_take(&after), "ago") && *after == '\0')
            break;
    }
    *out = now_ms - (msec_t)(ago_ms + 0.5);
    return true;
}

bool moment_parse(const char *text, msec_t now_ms, struct moment *out)
{
    struct moment m = {.time_ms = 0};

    m.relative = relative_parse(text, now_ms, &m.time_ms);
    if (!m.relative && !timestamp_parse(text, &m.time_ms) && !name_parse(text, &m.time_ms) && !unix_parse(text, &m.time_ms))
        return false;
    if (m.time_ms < 0)
        return false;
    *out = m;
    return true;
}

const char *moment_format(msec_t time_ms, char out[MOMENT_TEXT_MAX])
{
    time_t seconds = (time_t)(time_ms / 1000);
    struct tm utc = {0};
    size_t size;

    gmtime_r(&seconds, &utc);
    size = strftime(out, MOMENT_TEXT_MAX, "%Y-%m-%dT%H:%M:%S", &utc);
    snprintf(out + size, MOMENT_TEXT_MAX - size, ".%03dZ", (int)(time_ms % 1000));
    return out;
}

/* ---- Entries ---- */

bool moment_entry_parse(const char *text, struct moment_entry *out)
{
    lsn_t position;

    if (strspn(text, DIGITS "abcdef") != 8 || text[8] != ':' || !num_parse_u64(slice_str(text + 9), &position))
        return false;
    *out = (struct moment_entry){.history = (uint32_t)strtoul(text, NULL, 16), .position = position};
    return true;
}

const char *moment_entry_format(struct moment_entry entry, char out[MOMENT_TEXT_MAX])
{
    snprintf(out, MOMENT_TEXT_MAX, "%08" PRIx32 ":%" PRIu64, entry.history, entry.position);
    return out;
}
