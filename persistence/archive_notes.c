/*
 * archive_notes.c - writes and reads the notes of a run. The checksum is checked first, and every line is validated nevertheless.
 */
#include "persistence/archive_notes.h"

#include "base/alloc.h"
#include "base/num.h"
#include "persistence/atomic_file.h"
#include "persistence/summed_text.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { FORMAT = 4, FORMAT_UNCONFIRMED = 3, FORMAT_WITHOUT_REGIONS = 2, FORMAT_WITHOUT_GROUP = 1 };
enum { TEXT_BYTES_MAX = 32 << 20, WORDS_MAX = 7 };

static const char *const state_names[ARCHIVE_SLOT_STATES] = {"none", "owned", "migrating", "importing"};

void archive_notes_free(struct archive_notes *n)
{
    buf_free(&n->peers);
    free(n->changes.all);
    *n = (struct archive_notes){.started_ms = 0};
}

/* ---- Changes ---- */

void archive_changes_add(struct archive_changes *c, const struct archive_change *change)
{
    ALLOC_GROW(c->all, c->count, c->room, 16);
    c->all[c->count++] = *change;
}

void archive_changes_diff(struct archive_changes *c, const uint8_t from[SLOTS], const uint8_t to[SLOTS], const struct archive_change *when)
{
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        struct archive_change change;

        if (from[slot] == to[slot])
            continue;
        change = *when;
        change.first = (slot_t)slot;
        change.state = to[slot];
        while (slot + 1 < SLOTS && to[slot + 1] == change.state && from[slot + 1] != change.state)
            slot++;
        change.last = (slot_t)slot;
        archive_changes_add(c, &change);
    }
}

/* ---- Writing ---- */

/* The oldest format that has the lines, so that earlier versions read what they can. */
static int format_of(const struct archive_notes *n)
{
    if (n->generation.confirmed_ms != 0)
        return FORMAT;
    if (n->generation.number != 0)
        return FORMAT_UNCONFIRMED;
    return n->group[0] != '\0' ? FORMAT_WITHOUT_REGIONS : FORMAT_WITHOUT_GROUP;
}

void archive_notes_format(const struct archive_notes *n, struct buf *out)
{
    size_t from = out->size;

    buf_append_format(out, "cairn-notes %d\nstarted %lld\nstepped-down %s\n", format_of(n), (long long)n->started_ms,
                      n->stepped_down ? "yes" : "no");
    if (n->interval_s > 0)
        buf_append_format(out, "interval %" PRIu32 "\n", n->interval_s);
    if (n->generation.number != 0)
        buf_append_format(out, "generation %" PRIu64 " %lld\n", n->generation.number, (long long)n->generation.since_ms);
    if (n->generation.confirmed_ms != 0)
        buf_append_format(out, "confirmed %lld\n", (long long)n->generation.confirmed_ms);
    if (n->group[0] != '\0')
        buf_append_format(out, "group %s\n", n->group);
    if (n->node[0] != '\0')
        buf_append_format(out, "node %s\n", n->node);
    for (size_t at = 0; at < n->peers.size; at += ARCHIVE_NODE_ID_BYTES)
        buf_append_format(out, "peer %.*s\n", ARCHIVE_NODE_ID_BYTES, (const char *)n->peers.data + at);
    for (size_t i = 0; i < n->changes.count; i++) {
        const struct archive_change *c = &n->changes.all[i];

        buf_append_format(out, "slots %lld %lld %" PRIu64 " %s %u %u\n", (long long)c->from_ms, (long long)c->time_ms, c->epoch,
                          state_names[c->state], c->first, c->last);
    }
    summed_text_close(out, from);
}

/* ---- Reading ---- */

/* Takes the next line from *rest and returns the number of its words; 0 if it has too many or no end. */
static size_t line_take(struct slice *rest, struct slice words[WORDS_MAX])
{
    const uint8_t *at = rest->data, *end = rest->size > 0 ? memchr(at, '\n', rest->size) : NULL;

    if (end == NULL)
        return 0;
    *rest = slice_of(end + 1, rest->size - (size_t)(end + 1 - at));
    for (size_t count = 0; count < WORDS_MAX; count++) {
        const uint8_t *space = memchr(at, ' ', (size_t)(end - at));

        words[count] = slice_of(at, (size_t)((space != NULL ? space : end) - at));
        if (space == NULL)
            return count + 1;
        at = space + 1;
    }
    return 0;
}

static bool id_parse(struct slice word, char out[ARCHIVE_NODE_ID_BYTES + 1])
{
    if (word.size != ARCHIVE_NODE_ID_BYTES)
        return false;
    memcpy(out, word.data, word.size);
    out[word.size] = '\0';
    return history_id_valid(out);
}

static bool time_parse(struct slice word, msec_t *out)
{
    return num_parse_i64(word, out) && *out >= 0;
}

static bool change_parse(const struct slice *words, struct archive_changes *changes)
{
    struct archive_change c = {.state = 0};
    uint64_t first, last;

    while (c.state < ARCHIVE_SLOT_STATES && !slice_is(words[3], state_names[c.state]))
        c.state++;
    if (!time_parse(words[0], &c.from_ms) || !time_parse(words[1], &c.time_ms) || !num_parse_u64(words[2], &c.epoch) ||
        c.state == ARCHIVE_SLOT_STATES || !num_parse_u64(words[4], &first) || !num_parse_u64(words[5], &last) || first > last ||
        last >= SLOTS || c.from_ms > c.time_ms || changes->count == ARCHIVE_CHANGES_MAX)
        return false;
    c.first = (slot_t)first;
    c.last = (slot_t)last;
    archive_changes_add(changes, &c);
    return true;
}

static bool line_parse(const struct slice *words, size_t count, struct archive_notes *n)
{
    char id[ARCHIVE_NODE_ID_BYTES + 1];
    uint64_t seconds;

    if (count == WORDS_MAX)
        return slice_is(words[0], "slots") && change_parse(words + 1, &n->changes);
    if (count == 3 && slice_is(words[0], "generation"))
        return num_parse_u64(words[1], &n->generation.number) && time_parse(words[2], &n->generation.since_ms);
    if (count != 2)
        return false;
    if (slice_is(words[0], "started"))
        return time_parse(words[1], &n->started_ms);
    if (slice_is(words[0], "confirmed"))
        return time_parse(words[1], &n->generation.confirmed_ms);
    if (slice_is(words[0], "interval") && num_parse_u64(words[1], &seconds) && seconds <= UINT32_MAX) {
        n->interval_s = (uint32_t)seconds;
        return true;
    }
    if (slice_is(words[0], "group"))
        return id_parse(words[1], n->group);
    if (slice_is(words[0], "node"))
        return id_parse(words[1], n->node);
    if (slice_is(words[0], "stepped-down")) {
        n->stepped_down = slice_is(words[1], "yes");
        return n->stepped_down || slice_is(words[1], "no");
    }
    if (!slice_is(words[0], "peer") || !id_parse(words[1], id) || n->peers.size == (size_t)ARCHIVE_PEERS_MAX * ARCHIVE_NODE_ID_BYTES)
        return false;
    buf_append(&n->peers, id, ARCHIVE_NODE_ID_BYTES);
    return true;
}

enum err archive_notes_parse(struct slice text, struct archive_notes *out)
{
    struct archive_notes n = {.started_ms = 0};
    struct slice rest, words[WORDS_MAX];

    TRY(summed_text_open(text, (struct summed_text_kind){"cairn-notes", "the notes of the archived log", FORMAT}, &rest));
    for (unsigned line = 2; rest.size > 0; line++)
        if (!line_parse(words, line_take(&rest, words), &n)) {
            archive_notes_free(&n);
            return err_set(ERR_CORRUPT, "line %u is malformed", line);
        }
    *out = n;
    return OK;
}

/* ---- Files ---- */

enum err archive_notes_load(struct vfs *vfs, const char *dir, const struct archive_run *r, struct archive_notes *out)
{
    char path[VFS_PATH_MAX];
    struct buf text = {0};
    enum err e;

    archive_path(r, dir, path);
    e = atomic_file_read(vfs, path, ARCHIVE_NOTES_FILE, TEXT_BYTES_MAX, &text);
    if (e == OK)
        e = archive_notes_parse(buf_slice(&text), out);
    buf_free(&text);
    return e == OK || e == ERR_NOT_FOUND ? e : err_context(e, "%s/" ARCHIVE_NOTES_FILE, path);
}

enum err archive_notes_save(struct vfs *vfs, const char *dir, const struct archive_run *r, const struct archive_notes *n)
{
    char path[VFS_PATH_MAX];
    struct buf text = {0};
    enum err e;

    archive_path(r, dir, path);
    archive_notes_format(n, &text);
    e = atomic_file_write(vfs, path, ARCHIVE_NOTES_FILE, buf_slice(&text));
    buf_free(&text);
    return e;
}
