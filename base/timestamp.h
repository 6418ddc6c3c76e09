/*
 * timestamp.h - dates and times in the notation of ISO 8601 and RFC 3339.
 */
#ifndef CAIRN_BASE_TIMESTAMP_H
#define CAIRN_BASE_TIMESTAMP_H

#include "base/types.h"

/*
 * Parses DATE [TIME] [ZONE] into Unix time in milliseconds:
 *
 *   DATE   2026-12-31                                       alone, it means 00:00:00
 *   TIME   23:59, 23:59:59, 23:59:59.123 or 23:59:59,123    after a "T" or spaces; rounded to the nearest millisecond
 *   ZONE   Z, UTC, GMT, +02, +0200, +02:00 or UTC+02:00     the default is UTC
 *
 * Returns false for any other text, and for a date or time that does not exist.
 */
bool timestamp_parse(const char *text, msec_t *out);

/* Writes a Unix time as "2026-12-31 23:59:59.123", in UTC. */
enum { TIMESTAMP_TEXT_MAX = 32 };
const char *timestamp_format(msec_t time_ms, char out[TIMESTAMP_TEXT_MAX]);

#endif
