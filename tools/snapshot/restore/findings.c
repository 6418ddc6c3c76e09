/*
 * findings.c - each line begins with the name of its kind, so that scripts can filter the report.
 */
#include "tools/snapshot/restore/findings.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

enum { LINE_BYTES_MAX = 8192 };

static const char *const names[FINDINGS] = {
    [FINDING_KEY] = "key",           [FINDING_COMMAND] = "command",             [FINDING_DIRECTIVE] = "directive",
    [FINDING_FUNCTION] = "function", [FINDING_NOT_INSPECTED] = "not inspected", [FINDING_NOTE] = "note",
};

void findings_add(struct findings *f, enum finding kind, const char *format, ...)
{
    char line[LINE_BYTES_MAX];
    va_list args;

    if (++f->counts[kind] > f->keys_shown_max && kind == FINDING_KEY)
        return;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    for (char *c = line; *c != '\0'; c++)
        if ((unsigned char)*c < ' ' || *c == 0x7f)
            *c = ' ';
    printf("%s: %s\n", names[kind], line);
}

void findings_end(const struct findings *f)
{
    if (f->counts[FINDING_KEY] > f->keys_shown_max)
        printf("%" PRIu64 " more keys are not shown; \"cairn-snapshot inspect --limit N\" shows N\n",
               f->counts[FINDING_KEY] - f->keys_shown_max);
    fflush(stdout);
}

void findings_quote(struct buf *out, struct slice text)
{
    buf_append_byte(out, '"');
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == '"' || text.data[i] == '\\')
            buf_append_format(out, "\\%c", text.data[i]);
        else if (text.data[i] >= ' ' && text.data[i] < 0x7f)
            buf_append_byte(out, text.data[i]);
        else
            buf_append_format(out, "\\x%02x", text.data[i]);
    }
    buf_append_byte(out, '"');
}
