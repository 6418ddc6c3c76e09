/*
 * timestamp.c - a strict parser. strptime and timegm would turn 30 February into 2 March, and the year 26 into a time.
 */
#include "base/timestamp.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <time.h>

/* Each take_ function moves *at past what it has read, and returns false if that is not there. */

static bool take_char(const char **at, const char *one_of)
{
    if (**at == '\0' || strchr(one_of, **at) == NULL)
        return false;
    (*at)++;
    return true;
}

static bool take_word(const char **at, const char *word)
{
    if (strncasecmp(*at, word, strlen(word)) != 0)
        return false;
    *at += strlen(word);
    return true;
}

static bool take_number(const char **at, int digits_min, int digits_max, int most, int *out)
{
    int digits = 0, value = 0;

    for (; digits < digits_max && isdigit((unsigned char)**at); digits++)
        value = value * 10 + *(*at)++ - '0';
    *out = value;
    return digits >= digits_min && value <= most;
}

static bool take_date(const char **at, int64_t *seconds)
{
    struct tm date = {0};
    int year, month, day;

    if (!take_number(at, 4, 4, 9999, &year) || !take_char(at, "-") || !take_number(at, 1, 2, 12, &month) || !take_char(at, "-") ||
        !take_number(at, 1, 2, 31, &day))
        return false;
    date.tm_year = year - 1900;
    date.tm_mon = month - 1;
    date.tm_mday = day;
    *seconds = timegm(&date);
    return date.tm_mon == month - 1 && date.tm_mday == day;
}

static bool take_fraction(const char **at, msec_t *ms)
{
    const char *first = *at;
    int tenths_of_ms = 0;

    for (int weight = 1000; isdigit((unsigned char)**at); weight /= 10)
        tenths_of_ms += (*(*at)++ - '0') * weight;
    *ms += (tenths_of_ms + 5) / 10;
    return *at > first;
}

static bool take_time(const char **at, msec_t *ms)
{
    int hour, minute, second;

    if (!take_number(at, 1, 2, 23, &hour) || !take_char(at, ":") || !take_number(at, 1, 2, 59, &minute))
        return false;
    *ms = (hour * 60 + minute) * 60000;
    if (!take_char(at, ":"))
        return true;
    if (!take_number(at, 1, 2, 60, &second)) /* 60 is a leap second */
        return false;
    *ms += second * 1000;
    return !take_char(at, ".,") || take_fraction(at, ms);
}

static bool take_zone(const char **at, int *offset_minutes)
{
    int sign, hours, minutes = 0;

    *at += strspn(*at, " ");
    if (take_char(at, "Zz"))
        return true;
    (void)(take_word(at, "UTC") || take_word(at, "GMT"));
    sign = **at == '-' ? -1 : 1;
    if (!take_char(at, "+-"))
        return true;
    if (!take_number(at, 1, 2, 14, &hours))
        return false;
    if ((take_char(at, ":") || isdigit((unsigned char)**at)) && !take_number(at, 2, 2, 59, &minutes))
        return false;
    *offset_minutes = sign * (hours * 60 + minutes);
    return true;
}

bool timestamp_parse(const char *text, msec_t *out)
{
    const char *at = text + strspn(text, " ");
    int offset_minutes = 0;
    int64_t date_s;
    msec_t time_ms = 0;
    size_t spaces;

    if (!take_date(&at, &date_s))
        return false;
    spaces = strspn(at, " ");
    at += spaces;
    if (spaces > 0 ? isdigit((unsigned char)*at) : take_char(&at, "Tt")) {
        if (!take_time(&at, &time_ms))
            return false;
    } else if (spaces == 0 && *at == '-') { /* "2026-12-31-10" is more likely an hour than a zone */
        return false;
    }
    if (!take_zone(&at, &offset_minutes) || at[strspn(at, " ")] != '\0')
        return false;
    *out = (date_s - offset_minutes * 60) * 1000 + time_ms;
    return true;
}

const char *timestamp_format(msec_t time_ms, char out[TIMESTAMP_TEXT_MAX])
{
    time_t seconds = (time_t)(time_ms / 1000);
    struct tm utc;
    size_t size;

    gmtime_r(&seconds, &utc);
    size = strftime(out, TIMESTAMP_TEXT_MAX, "%Y-%m-%d %H:%M:%S", &utc);
    snprintf(out + size, TIMESTAMP_TEXT_MAX - size, ".%03d", (int)(time_ms % 1000));
    return out;
}
