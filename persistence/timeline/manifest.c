/*
 * manifest.c - the text, written and read. The sum is checked first; what it covers is checked nevertheless.
 */
#include "persistence/timeline/manifest.h"

#include "base/alloc.h"
#include "base/hash.h"
#include "base/num.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { VERSION = 1, SUM_LINE_BYTES = 21, WORDS_MAX = 4 }; /* "sum " 16 digits "\n" */

struct manifest_node *manifest_add_node(struct manifest *m)
{
    ALLOC_GROW_BY_COUNT(m->nodes, m->count);
    m->nodes[m->count] = (struct manifest_node){.count = 0};
    return &m->nodes[m->count++];
}

struct manifest_file *manifest_add_file(struct manifest_node *n)
{
    ALLOC_GROW_BY_COUNT(n->files, n->count);
    n->files[n->count] = (struct manifest_file){.bytes = 0};
    return &n->files[n->count++];
}

void manifest_free(struct manifest *m)
{
    for (size_t i = 0; i < m->count; i++) {
        buf_free(&m->nodes[i].slots);
        free(m->nodes[i].files);
    }
    free(m->nodes);
    *m = (struct manifest){.count = 0};
}

void manifest_slots_add(const char *text, bool owned[SLOTS])
{
    char *end;

    while (*text != '\0') {
        unsigned long first = strtoul(text, &end, 10), last = *end == '-' ? strtoul(end + 1, &end, 10) : first;

        for (; end != text && first <= last && first < SLOTS; first++)
            owned[first] = true;
        text = end == text ? "" : end + (*end == ' ');
    }
}

void manifest_slots(const struct manifest_node *n, bool owned[SLOTS])
{
    memset(owned, 0, SLOTS * sizeof *owned);
    manifest_slots_add(n->slots.size > 0 ? (const char *)n->slots.data : "", owned);
}

uint64_t manifest_bytes(const struct manifest *m)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < m->count; i++)
        for (size_t k = 0; k < m->nodes[i].count; k++)
            sum += m->nodes[i].files[k].bytes;
    return sum;
}

size_t manifest_files(const struct manifest *m)
{
    size_t sum = 0;

    for (size_t i = 0; i < m->count; i++)
        sum += m->nodes[i].count;
    return sum;
}

/* ---- Writing ---- */

void manifest_format(const struct manifest *m, struct buf *out)
{
    size_t from = out->size;

    buf_append_format(out, "cairn-snapshot %d\nname %s\ntime %lld\ncluster %s\n", VERSION, m->name, (long long)m->time_ms,
                      m->cluster ? "yes" : "no");
    for (size_t i = 0; i < m->count; i++) {
        const struct manifest_node *n = &m->nodes[i];

        buf_append_format(out, "node %s\n", n->address);
        if (m->cluster)
            buf_append_format(out, "id %s\nslots %s\n", n->id, n->slots.size > 0 ? (const char *)n->slots.data : "");
        buf_append_format(out, "position %" PRIu64 "\ndatabases %" PRIu64 "\n", n->position, n->databases);
        for (size_t k = 0; k < n->count; k++)
            buf_append_format(out, "file %" PRIu64 " %s %016" PRIx64 " %s\n", n->files[k].bytes, n->files[k].id, n->files[k].sum,
                              n->files[k].path);
    }
    buf_append_format(out, "sum %016" PRIx64 "\n", hash_sum(slice_of(out->data + from, out->size - from)));
}

/* ---- Checks ---- */

static bool is_plain(const char *text, size_t size)
{
    for (size_t i = 0; i < size; i++)
        if (!((text[i] >= '0' && text[i] <= '9') || (text[i] >= 'a' && text[i] <= 'z') || (text[i] >= 'A' && text[i] <= 'Z') ||
              text[i] == '-' || text[i] == '_' || (text[i] == '.' && i > 0)))
            return false;
    return size > 0;
}

void manifest_name_of(msec_t time_ms, char out[MANIFEST_NAME_MAX])
{
    time_t seconds = (time_t)(time_ms / 1000);
    struct tm utc;
    char time[32];

    gmtime_r(&seconds, &utc);
    strftime(time, sizeof time, "%Y%m%d-%H%M%S", &utc);
    snprintf(out, MANIFEST_NAME_MAX, "%s-%03d", time, (int)(time_ms % 1000));
}

bool manifest_name_valid(const char *name)
{
    return strlen(name) < MANIFEST_NAME_MAX && is_plain(name, strlen(name));
}

bool manifest_id_valid(const char *id)
{
    return strlen(id) == MANIFEST_ID_BYTES && strspn(id, "0123456789abcdef") == MANIFEST_ID_BYTES;
}

static bool path_valid(const char *path)
{
    const char *slash = strchr(path, '/');

    return slash != NULL && (strncmp(path, "log/", 4) == 0 || strncmp(path, "store/", 6) == 0) && is_plain(slash + 1, strlen(slash + 1));
}

static bool sum_parse(const char *text, uint64_t *out)
{
    if (strlen(text) != 16 || strspn(text, "0123456789abcdef") != 16)
        return false;
    *out = strtoull(text, NULL, 16);
    return true;
}

/* ---- Reading ---- */

struct reading {
    struct manifest *m;
    char *rest;     /* lines not yet read, cut at their ends */
    unsigned line;
};

static enum err bad(const struct reading *r)
{
    return err_set(ERR_CORRUPT, "line %u is malformed", r->line);
}

/* The next line's first word; *value: what follows the space. NULL at the end. */
static char *line_next(struct reading *r, char **value)
{
    char *line = r->rest, *end = strchr(line, '\n'), *space;

    if (end == NULL)
        return NULL;
    *end = '\0';
    r->rest = end + 1;
    r->line++;
    space = strchr(line, ' ');
    *value = end;
    if (space != NULL) {
        *space = '\0';
        *value = space + 1;
    }
    return line;
}

static bool copy_text(char *to, size_t room, const char *from)
{
    size_t size = strlen(from);

    if (size == 0 || size >= room)
        return false;
    memcpy(to, from, size + 1);
    return true;
}

static bool file_parse(char *value, struct manifest_node *n)
{
    char *words[WORDS_MAX], *at = NULL;
    struct manifest_file *f;

    for (int i = 0; i < WORDS_MAX; i++)
        if ((words[i] = strtok_r(i == 0 ? value : NULL, " ", &at)) == NULL)
            return false;
    f = manifest_add_file(n);
    if (!num_parse_u64(slice_str(words[0]), &f->bytes) || !manifest_id_valid(words[1]) || !sum_parse(words[2], &f->sum) ||
        !path_valid(words[3]) || !copy_text(f->path, sizeof f->path, words[3]))
        return false;
    memcpy(f->id, words[1], sizeof f->id);
    return true;
}

static bool node_line(struct manifest_node *n, const char *word, char *value)
{
    if (strcmp(word, "file") == 0)
        return file_parse(value, n);
    if (strcmp(word, "position") == 0)
        return num_parse_u64(slice_str(value), &n->position);
    if (strcmp(word, "databases") == 0)
        return num_parse_u64(slice_str(value), &n->databases);
    if (strcmp(word, "id") == 0)
        return copy_text(n->id, sizeof n->id, value) && strlen(value) == MANIFEST_NODE_ID_BYTES &&
               strspn(value, "0123456789abcdef") == MANIFEST_NODE_ID_BYTES;
    if (strcmp(word, "slots") != 0 || n->slots.size > 0 || strspn(value, "0123456789- ") != strlen(value))
        return false;
    buf_append(&n->slots, value, strlen(value) + 1);
    return true;
}

static enum err head_line(struct reading *r, const char *wanted, char **value)
{
    const char *word = line_next(r, value);

    return word != NULL && strcmp(word, wanted) == 0 ? OK : bad(r);
}

static enum err lines_parse(struct reading *r)
{
    struct manifest *m = r->m;
    struct manifest_node *n = NULL;
    char *value, *word;
    int64_t number;

    TRY(head_line(r, "cairn-snapshot", &value));
    if (!num_parse_i64(slice_str(value), &number) || number < 1)
        return bad(r);
    if (number > VERSION)
        return err_later_format("the backup", (uint64_t)number, VERSION);
    TRY(head_line(r, "name", &value));
    if (!manifest_name_valid(value) || !copy_text(m->name, sizeof m->name, value))
        return bad(r);
    TRY(head_line(r, "time", &value));
    if (!num_parse_i64(slice_str(value), &m->time_ms))
        return bad(r);
    TRY(head_line(r, "cluster", &value));
    m->cluster = strcmp(value, "yes") == 0;
    while ((word = line_next(r, &value)) != NULL) {
        if (strcmp(word, "node") == 0 && m->count < MANIFEST_NODES_MAX) {
            n = manifest_add_node(m);
            if (!copy_text(n->address, sizeof n->address, value))
                return bad(r);
        } else if (n == NULL || !node_line(n, word, value)) {
            return bad(r);
        }
    }
    return m->count > 0 ? OK : err_set(ERR_CORRUPT, "it lists no nodes");
}

enum err manifest_parse(struct slice text, struct manifest *out)
{
    struct manifest m = {.count = 0};
    struct reading r = {.m = &m};
    char *copy;
    uint64_t sum;
    enum err e;

    if (text.size <= SUM_LINE_BYTES || memchr(text.data, '\0', text.size) != NULL)
        return err_set(ERR_CORRUPT, "it is not a manifest");
    copy = xmalloc(text.size + 1);
    memcpy(copy, text.data, text.size);
    copy[text.size - 1] = '\0';
    r.rest = copy + text.size - SUM_LINE_BYTES;
    if (text.data[text.size - 1] != '\n' || strncmp(r.rest, "sum ", 4) != 0 || !sum_parse(r.rest + 4, &sum) ||
        sum != hash_sum(slice_of(text.data, text.size - SUM_LINE_BYTES))) {
        free(copy);
        return err_set(ERR_CORRUPT, "it was altered or truncated: its checksum is wrong");
    }
    *r.rest = '\0';
    r.rest = copy;
    e = lines_parse(&r);
    free(copy);
    if (e != OK) {
        manifest_free(&m);
        return e;
    }
    *out = m;
    return OK;
}
