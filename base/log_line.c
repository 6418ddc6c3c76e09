/*
 * log_line.c - formats a line of the server log.
 *
 *   legacy   812:M 26 Dec 2026 15:09:57.716 * text
 *   logfmt   pid=812 role=primary timestamp="26 Dec 2026 15:09:57.716" level=notice message="text"
 *   json     {"pid":812,"role":"primary","timestamp":"26 Dec 2026 15:09:57.716","level":"notice","message":"text"}
 */
#include "base/log_line.h"

#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { TIMESTAMP_BYTES_MAX = 96 };

static _Atomic enum log_format line_format;
static _Atomic enum log_timestamp timestamp_format;
static atomic_bool is_replica;

void log_format_set(enum log_format format, enum log_timestamp timestamp)
{
    atomic_store(&line_format, format);
    atomic_store(&timestamp_format, timestamp);
}

void log_role_set(bool replica)
{
    atomic_store(&is_replica, replica);
}

static void format_timestamp(msec_t unix_ms, char out[TIMESTAMP_BYTES_MAX])
{
    enum log_timestamp format = atomic_load(&timestamp_format);
    char date[TIMESTAMP_BYTES_MAX / 2];
    const time_t seconds = unix_ms / 1000;
    struct tm parts;
    int ms, offset_minutes;

    localtime_r(&seconds, &parts);
    ms = (int)(unix_ms % 1000);
    offset_minutes = (int)(labs(parts.tm_gmtoff) / 60);
    if (format == LOG_TIMESTAMP_MILLISECONDS) {
        snprintf(out, TIMESTAMP_BYTES_MAX, "%lld", (long long)unix_ms);
    } else if (format == LOG_TIMESTAMP_ISO8601) {
        strftime(date, sizeof date, "%Y-%m-%dT%H:%M:%S", &parts);
        snprintf(out, TIMESTAMP_BYTES_MAX, "%s.%03d%c%02d:%02d", date, ms, parts.tm_gmtoff < 0 ? '-' : '+', offset_minutes / 60,
                 offset_minutes % 60);
    } else {
        strftime(date, sizeof date, "%d %b %Y %H:%M:%S", &parts);
        snprintf(out, TIMESTAMP_BYTES_MAX, "%s.%03d", date, ms);
    }
}

/* The length of the UTF-8 character at p, or 0 if it is malformed, overlong or a surrogate. The text ends with a zero byte. */
static size_t character_size(const uint8_t *p)
{
    size_t size = *p < 0x80 ? 1 : *p < 0xC2 ? 0 : *p < 0xE0 ? 2 : *p < 0xF0 ? 3 : *p < 0xF5 ? 4 : 0;
    uint8_t least = *p == 0xE0 ? 0xA0 : *p == 0xF0 ? 0x90 : 0x80, most = *p == 0xED ? 0x9F : *p == 0xF4 ? 0x8F : 0xBF;

    for (size_t i = 1; i < size; i++, least = 0x80, most = 0xBF)
        if (p[i] < least || p[i] > most)
            return 0;
    return size;
}

/* A JSON string. Parsers of logfmt take the same escapes. */
static void write_quoted(FILE *out, const char *text)
{
    fputc('"', out);
    for (const uint8_t *p = (const uint8_t *)text; *p != 0;) {
        size_t size = character_size(p);

        if (size == 0)
            fputs("\\ufffd", out);
        else if (*p < ' ' || *p == 0x7F)
            fprintf(out, "\\u%04x", *p);
        else if (*p == '"' || *p == '\\')
            fprintf(out, "\\%c", *p);
        else
            fwrite(p, 1, size, out);
        p += size > 0 ? size : 1;
    }
    fputc('"', out);
}

/* A message may hold bytes from a client or a file. They must not begin a line, control a terminal, or make the log a binary file. */
static void write_plain(FILE *out, const char *text)
{
    for (const uint8_t *p = (const uint8_t *)text; *p != 0;) {
        size_t size = character_size(p);

        if (size == 0 || (*p < ' ' && *p != '\t') || *p == 0x7F)
            fprintf(out, "\\x%02x", *p);
        else
            fwrite(p, 1, size, out);
        p += size > 0 ? size : 1;
    }
}

void log_line_write(FILE *out, enum log_level level, msec_t unix_ms, const char *message)
{
    static const char *const levels[] = {"debug", "info", "notice", "warning"};
    enum log_format format = atomic_load(&line_format);
    bool replica = atomic_load(&is_replica);
    const char *role = replica ? "replica" : "primary";
    char timestamp[TIMESTAMP_BYTES_MAX];
    int pid = (int)getpid();

    format_timestamp(unix_ms, timestamp);
    if (format == LOG_FORMAT_LEGACY) {
        fprintf(out, "%d:%c %s %c ", pid, replica ? 'S' : 'M', timestamp, ".-*#"[level]);
        write_plain(out, message);
        fputc('\n', out);
        return;
    }
    if (format == LOG_FORMAT_JSON)
        fprintf(out, "{\"pid\":%d,\"role\":\"%s\",\"timestamp\":\"%s\",\"level\":\"%s\",\"message\":", pid, role, timestamp, levels[level]);
    else
        fprintf(out, "pid=%d role=%s timestamp=\"%s\" level=%s message=", pid, role, timestamp, levels[level]);
    write_quoted(out, message);
    fputs(format == LOG_FORMAT_JSON ? "}\n" : "\n", out);
}
