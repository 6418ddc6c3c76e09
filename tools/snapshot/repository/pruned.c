/*
 * pruned.c - the record is searched and edited as text. It has one line for each backup and one for each run.
 */
#include "tools/snapshot/repository/pruned.h"

#include "base/hash.h"
#include "persistence/atomic_file.h"
#include "persistence/vfs.h"

#include <inttypes.h>
#include <stdio.h>

#define PRUNED_FILE "pruned"
#define HEAD "cairn-pruned 1\n"

enum { HEAD_BYTES = sizeof HEAD - 1, SUM_LINE_BYTES = 21 };

static const char *sum_line(struct slice lines, char out[SUM_LINE_BYTES + 1])
{
    snprintf(out, SUM_LINE_BYTES + 1, "sum %016" PRIx64 "\n", hash_sum(lines));
    return out;
}

bool pruned_parse(struct slice text, struct pruned *out)
{
    struct slice lines = slice_of(text.data, text.size > SUM_LINE_BYTES ? text.size - SUM_LINE_BYTES : 0);
    char sum[SUM_LINE_BYTES + 1];
    bool valid = lines.size >= HEAD_BYTES && memcmp(lines.data, HEAD, HEAD_BYTES) == 0 && lines.data[lines.size - 1] == '\n' &&
                 memcmp(lines.data + lines.size, sum_line(lines, sum), SUM_LINE_BYTES) == 0;

    *out = (struct pruned){.folder = NULL};
    buf_append_slice(&out->lines, valid ? lines : SLICE_LITERAL(HEAD));
    return valid;
}

enum err pruned_load(const char *folder, struct pruned *out)
{
    struct buf text = {0};
    enum err e = ERR_NOT_FOUND;

    if (folder != NULL)
        e = atomic_file_read(vfs_posix(), folder, PRUNED_FILE, PRUNED_BYTES_MAX + SUM_LINE_BYTES, &text);
    if (!pruned_parse(buf_slice(&text), out) && (e == OK || e == ERR_TOO_BIG))
        fprintf(stderr, "cairn-snapshot: warning: %s/" PRUNED_FILE " is damaged, and is ignored\n", folder);
    out->folder = folder;
    buf_free(&text);
    return e == ERR_NOT_FOUND || e == ERR_TOO_BIG ? OK : e;
}

void pruned_fini(struct pruned *p)
{
    buf_free(&p->lines);
}

/* The line that begins at `start`, without its end. */
static struct slice line_at(const struct pruned *p, const uint8_t *start)
{
    const uint8_t *end = memchr(start, '\n', p->lines.size - (size_t)(start - p->lines.data));

    return slice_of(start, (size_t)(end - start));
}

/* The line of a manifest, or of the run of a segment. It is empty if there is none. */
static struct slice line_find(const struct pruned *p, const char *name)
{
    struct buf key = {0};
    const uint8_t *found;

    if (strncmp(name, "log/", 4) == 0)
        buf_append_format(&key, "\n%.*s/", (int)(strrchr(name, '/') - name), name);
    else
        buf_append_format(&key, "\n%s\n", name);
    found = memmem(p->lines.data, p->lines.size, key.data, key.size);
    buf_free(&key);
    return found != NULL ? line_at(p, found + 1) : SLICE_LITERAL("");
}

static void line_remove(struct pruned *p, struct slice line)
{
    size_t at = (size_t)(line.data - p->lines.data);

    p->lines.size -= line.size + 1;
    memmove(p->lines.data + at, line.data + line.size + 1, p->lines.size - at);
    p->changed = true;
}

bool pruned_has(const struct pruned *p, const char *name)
{
    return slice_compare(line_find(p, name), slice_str(name)) >= 0;
}

void pruned_remove(struct pruned *p, const char *name)
{
    for (struct slice line; (line = line_find(p, name)).size > 0;)
        line_remove(p, line);
}

void pruned_add(struct pruned *p, const char *name)
{
    pruned_remove(p, name);
    buf_append_format(&p->lines, "%s\n", name);
    p->changed = true;
    while (p->lines.size > PRUNED_BYTES_MAX)
        line_remove(p, line_at(p, p->lines.data + HEAD_BYTES));
}

enum err pruned_save(struct pruned *p)
{
    char sum[SUM_LINE_BYTES + 1];
    enum err e;

    if (p->folder == NULL || !p->changed)
        return OK;
    buf_append_str(&p->lines, sum_line(buf_slice(&p->lines), sum));
    e = atomic_file_write(vfs_posix(), p->folder, PRUNED_FILE, buf_slice(&p->lines));
    p->lines.size -= SUM_LINE_BYTES;
    p->changed = e != OK;
    return e;
}

enum err pruned_save_if_room(struct pruned *p)
{
    enum err e = pruned_save(p);

    return e == ERR_NO_SPACE ? OK : e;
}
