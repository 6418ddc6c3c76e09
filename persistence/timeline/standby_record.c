/*
 * standby_record.c - writes and reads the record. Its addresses are validated by whoever connects to them.
 */
#include "persistence/timeline/standby_record.h"

#include "base/hash.h"
#include "base/num.h"
#include "persistence/atomic_file.h"

#include <inttypes.h>
#include <stdio.h>

enum { FORMAT = 1, SUM_LINE_BYTES = 21, TEXT_BYTES_MAX = 4 << 20 };

void standby_record_format(const struct standby_record *r, struct buf *out)
{
    const size_t from = out->size;

    buf_append_format(out, "cairn-standby %d\nregion %s\n", FORMAT, r->region);
    if (r->heard_ms != STANDBY_IN_CONTACT)
        buf_append_format(out, "heard %lld\n", (long long)r->heard_ms);
    buf_append_slice(out, buf_slice(&r->nodes));
    buf_append_format(out, "sum %016" PRIx64 "\n", hash_sum(slice_of(out->data + from, out->size - from)));
}

static bool line_parse(struct slice line, struct standby_record *r)
{
    if (slice_skip(&line, "heard "))
        return num_parse_i64(line, &r->heard_ms) && r->heard_ms >= 0;
    if (slice_skip(&line, "region ")) {
        snprintf(r->region, sizeof r->region, "%.*s", (int)line.size, (const char *)line.data);
        return strlen(r->region) == line.size;
    }
    if (!slice_starts(line, SETTINGS_STANDBY_NODE) && !slice_starts(line, SETTINGS_STANDBY_NODE_TLS))
        return false;
    buf_append_slice(&r->nodes, line);
    buf_append_str(&r->nodes, "\n");
    return true;
}

enum err standby_record_parse(struct slice text, struct standby_record *out)
{
    struct standby_record r = {.heard_ms = STANDBY_IN_CONTACT};
    char sum[SUM_LINE_BYTES + 1];
    struct slice rest, version;
    uint64_t format;

    if (text.size <= SUM_LINE_BYTES)
        return err_set(ERR_CORRUPT, "the file is truncated");
    rest = slice_of(text.data, text.size - SUM_LINE_BYTES);
    snprintf(sum, sizeof sum, "sum %016" PRIx64 "\n", hash_sum(rest));
    if (memcmp(text.data + rest.size, sum, SUM_LINE_BYTES) != 0)
        return err_set(ERR_CORRUPT, "the file was altered or truncated, and may be deleted");
    version = slice_take(&rest, '\n');
    if (!slice_skip(&version, "cairn-standby ") || !num_parse_u64(version, &format) || format == 0)
        return err_set(ERR_CORRUPT, "the file does not begin with its version");
    if (format > FORMAT)
        return err_later_format("the record of the standby region", format, FORMAT);
    for (unsigned line = 2; rest.size > 0; line++)
        if (!line_parse(slice_take(&rest, '\n'), &r)) {
            standby_record_fini(&r);
            return err_set(ERR_CORRUPT, "line %u is malformed", line);
        }
    *out = r;
    return OK;
}

enum err standby_record_load(struct vfs *vfs, const char *dir, const struct archive_run *run, struct standby_record *out)
{
    char path[VFS_PATH_MAX];
    struct buf text = {};
    enum err e;

    archive_path(run, dir, path);
    e = atomic_file_read(vfs, path, STANDBY_RECORD_FILE, TEXT_BYTES_MAX, &text);
    if (e == OK)
        e = standby_record_parse(buf_slice(&text), out);
    buf_free(&text);
    return e == OK || e == ERR_NOT_FOUND ? e : err_context(e, "%s/" STANDBY_RECORD_FILE, path);
}

enum err standby_record_save(struct vfs *vfs, const char *dir, const struct archive_run *run, const struct standby_record *r)
{
    char path[VFS_PATH_MAX];
    struct buf text = {};
    enum err e;

    archive_path(run, dir, path);
    standby_record_format(r, &text);
    e = atomic_file_write(vfs, path, STANDBY_RECORD_FILE, buf_slice(&text));
    buf_free(&text);
    return e;
}
