/*
 * dialect_span.c - see dialect_span.h. The text is untrusted.
 */
#include "server/replication/wire/dialect_span.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/num.h"

void dialect_span_format(const struct dialect_span *s, struct buf *out)
{
    buf_append_format(out, "%s %" PRIu64 " %d ", s->replid, (uint64_t)s->since, s->has_modules);
    dialect_format(&s->dialect, out);
}

bool dialect_span_parse(struct slice text, struct dialect_span *out)
{
    char line[DIALECT_SPAN_BYTES_MAX] = "", since[21], has_modules[2];
    struct dialect_span s = {0};
    int used = 0;

    if (text.size == 0 || text.size >= sizeof line)
        return false;
    memcpy(line, text.data, text.size);
    if (sscanf(line, "%40s %20s %1[01] %n", s.replid, since, has_modules, &used) != 3 || !history_id_valid(s.replid) ||
        !num_parse_u64(slice_str(since), &s.since) || !dialect_parse(slice_str(line + used), &s.dialect))
        return false;
    s.has_modules = has_modules[0] == '1';
    *out = s;
    return true;
}
