/*
 * log_line.h - the formats of a line in the server log: that of Redis, and logfmt and JSON with the field names of Valkey.
 */
#ifndef CAIRN_BASE_LOG_LINE_H
#define CAIRN_BASE_LOG_LINE_H

#include <stdio.h>

#include "base/log.h"
#include "base/types.h"

/* In the order of the values of the directives log-format and log-timestamp-format. */
enum log_format { LOG_FORMAT_LEGACY, LOG_FORMAT_LOGFMT, LOG_FORMAT_JSON };
enum log_timestamp { LOG_TIMESTAMP_LEGACY, LOG_TIMESTAMP_ISO8601, LOG_TIMESTAMP_MILLISECONDS };

/* Both may be called from any thread, and apply from the next line on. */
void log_format_set(enum log_format format, enum log_timestamp timestamp);
void log_role_set(bool replica);

/* Writes one line with the current time. In logfmt and JSON the message is escaped, so it stays one field of valid UTF-8. */
void log_line_write(FILE *out, enum log_level level, msec_t unix_ms, const char *message);

#endif
