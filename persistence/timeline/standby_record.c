/*
 * standby_record.c - writes format 2 of the record, and reads both formats.
 */
#include "persistence/timeline/standby_record.h"

#include "base/num.h"
#include "persistence/atomic_file.h"
#include "persistence/summed_text.h"

#include <inttypes.h>
#include <stdio.h>

enum { TEXT_BYTES_MAX = 4 << 20, HOST_SIZE = 256 };

static const struct summed_text_kind kind = {"cairn-standby", "the record of the standby region", 2};

void standby_record_fini(struct standby_record *r)
{
    standby_nodes_fini(&r->nodes);
    *r = (struct standby_record){};
}

void standby_record_format(const struct standby_record *r, struct buf *out)
{
    const size_t from = out->size;

    buf_append_format(out, "%s %u\nregion %s\n", kind.word, kind.newest_format, r->region);
    for (size_t i = 0; i < r->nodes.count; i++) {
        const struct standby_node *n = &r->nodes.all[i];

        if (n->heard_ms == STANDBY_IN_CONTACT)
            buf_append_format(out, "node %u %u now %s\n", n->port, n->tls_port, n->host);
        else
            buf_append_format(out, "node %u %u %lld %s\n", n->port, n->tls_port, (long long)n->heard_ms, n->host);
    }
    if (r->is_unlisted)
        buf_append_str(out, "unlisted\n");
    if (r->is_unconfirmed)
        buf_append_str(out, "unconfirmed\n");
    if (r->successor.generation != 0)
        buf_append_format(out, "successor %" PRIu64 " %" PRIu64 " %lld\n", r->successor.generation, r->successor.position,
                          (long long)r->successor.seen_ms);
    summed_text_close(out, from);
}

/* ---- Reading ---- */

static bool text_parse(struct slice text, char *out, size_t room)
{
    if (text.size == 0 || text.size >= room || memchr(text.data, '\0', text.size) != NULL)
        return false;
    memcpy(out, text.data, text.size);
    out[text.size] = '\0';
    return true;
}

static bool port_parse(struct slice word, uint16_t *out)
{
    uint64_t port = 0;
    const bool is_valid = num_parse_u64(word, &port) && port <= UINT16_MAX;

    *out = (uint16_t)port;
    return is_valid;
}

static bool heard_parse(struct slice word, msec_t *out)
{
    *out = STANDBY_IN_CONTACT;
    return slice_is(word, "now") || (num_parse_i64(word, out) && *out >= 0);
}

static bool node_parse(struct slice words, struct standby_nodes *nodes)
{
    char host[HOST_SIZE];
    struct standby_node n = {.host = host};

    if (!port_parse(slice_take(&words, ' '), &n.port) || !port_parse(slice_take(&words, ' '), &n.tls_port) ||
        !heard_parse(slice_take(&words, ' '), &n.heard_ms) || !text_parse(words, host, sizeof host))
        return false;
    standby_nodes_add(nodes, n);
    return true;
}

static bool successor_parse(struct slice words, struct standby_successor *out)
{
    return num_parse_u64(slice_take(&words, ' '), &out->generation) && num_parse_u64(slice_take(&words, ' '), &out->position) &&
           num_parse_i64(words, &out->seen_ms);
}

/* all_heard_ms: the time that format 1 has for all nodes. */
static bool line_parse(struct slice line, struct standby_record *r, msec_t *all_heard_ms)
{
    if (slice_skip(&line, "region "))
        return text_parse(line, r->region, sizeof r->region);
    if (slice_skip(&line, "node "))
        return node_parse(line, &r->nodes);
    if (slice_is(line, "unlisted"))
        return r->is_unlisted = true;
    if (slice_is(line, "unconfirmed"))
        return r->is_unconfirmed = true;
    if (slice_skip(&line, "successor "))
        return successor_parse(line, &r->successor);
    if (slice_skip(&line, "heard "))
        return heard_parse(line, all_heard_ms);
    return line.size < HOST_SIZE && standby_nodes_parse_address(&r->nodes, line, *all_heard_ms);
}

static enum err lines_parse(struct slice lines, struct standby_record *r)
{
    msec_t all_heard_ms = STANDBY_IN_CONTACT;

    for (unsigned line = 2; lines.size > 0; line++)
        if (!line_parse(slice_take(&lines, '\n'), r, &all_heard_ms))
            return err_set(ERR_CORRUPT, "line %u is malformed", line);
    r->is_old_cut = all_heard_ms != STANDBY_IN_CONTACT;
    r->is_unlisted |= r->is_old_cut && r->nodes.count == 0;
    return standby_record_exists(r) ? OK : err_set(ERR_CORRUPT, "the file names no region");
}

enum err standby_record_parse(struct slice text, struct standby_record *out)
{
    struct slice lines;
    enum err e;

    *out = (struct standby_record){};
    TRY(summed_text_open(text, kind, &lines));
    if ((e = lines_parse(lines, out)) != OK)
        standby_record_fini(out);
    return e;
}

/* ---- Files ---- */

enum err standby_record_load(struct vfs *vfs, const char *dir, const struct archive_run *run, struct standby_record *out)
{
    char path[VFS_PATH_MAX];
    struct buf text = {};
    enum err e;

    *out = (struct standby_record){};
    archive_path(run, dir, path);
    e = atomic_file_read(vfs, path, STANDBY_RECORD_FILE, TEXT_BYTES_MAX, &text);
    if (e == OK)
        e = standby_record_parse(buf_slice(&text), out);
    buf_free(&text);
    if (e != OK && e != ERR_NOT_FOUND)
        return err_context(e, "%s/" STANDBY_RECORD_FILE "%s", path, e == ERR_CORRUPT ? " (you may delete it)" : "");
    err_clear();
    return OK;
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

enum err standby_record_add_successor(struct vfs *vfs, const char *dir, const struct archive_run *run, struct standby_successor successor)
{
    struct standby_record r;
    enum err e = OK;

    TRY(standby_record_load(vfs, dir, run, &r));
    if (standby_record_exists(&r) && r.successor.position == 0 && (r.successor.generation == 0 || successor.position != 0)) {
        r.successor = successor;
        e = standby_record_save(vfs, dir, run, &r);
    }
    standby_record_fini(&r);
    return e;
}
