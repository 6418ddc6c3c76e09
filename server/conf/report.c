/*
 * report.c - what the log says of the settings: notes from reading them, and those that are accepted without effect.
 */
#include "server/conf/config_priv.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/log.h"
#include "server/conf/group_directives.h"

void config_note(struct config *c, const char *format, ...)
{
    char text[512];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    buf_append_str(&c->notes, text);
    buf_append_byte(&c->notes, '\n');
}

bool config_is_default(struct config *c, size_t option)
{
    struct buf now = {0}, standard = {0};
    int64_t number;
    bool same;

    config_text(c, option, &now);
    check(value_parse(&option_table[option], (struct slice){0}, slice_str(option_table[option].standard), &standard, &number) == OK);
    same = slice_equal(buf_slice(&now), buf_slice(&standard));
    buf_free(&now);
    buf_free(&standard);
    return same;
}

/* Words of Redis 8 and Valkey 9 that a directive accepts without doing what they ask. */
static void report_idle_words(struct config *c, const struct option *o)
{
    struct buf text = {0};

    if (strcmp(o->name, "notify-keyspace-events") == 0 && strpbrk(config_string(c, o->name, &text), "ocaSTIV") != NULL)
        log_event(LOG_WARNING, "%s: the classes o, c, a, S, T, I and V have no effect: such events are not sent", o->name);
    else if (strncmp(o->name, "shutdown-on-", strlen("shutdown-on-")) == 0 && strstr(config_string(c, o->name, &text), "safe") != NULL)
        log_event(LOG_WARNING, "%s: safe has no effect: the signal also stops a master that owns slots", o->name);
    buf_free(&text);
}

void config_report_idle(struct config *c, size_t option)
{
    const struct option *o = &option_table[option];
    struct buf text = {0};

    report_idle_words(c, o);
    group_directives_report(c, o->name);
    if ((o->flags & OPTION_IDLE) == 0 || config_is_default(c, option))
        return;
    config_text(c, option, &text);
    if (text.size > 0) /* save "" asks for nothing */
        log_event(LOG_WARNING, "%s %.*s has no effect: %s", o->name, (int)(text.size < 200 ? text.size : 200), (const char *)text.data,
                  o->help);
    buf_free(&text);
}

void config_report(struct config *c)
{
    for (size_t at = 0; at < c->notes.size;) {
        const char *line = (const char *)c->notes.data + at, *end = memchr(line, '\n', c->notes.size - at);

        log_event(LOG_WARNING, "%.*s", (int)(end - line), line);
        at += (size_t)(end - line) + 1;
    }
    buf_free(&c->notes);
    for (size_t i = 0; i < option_count; i++)
        if (atomic_load(&c->values[i].set))
            config_report_idle(c, i);
}
