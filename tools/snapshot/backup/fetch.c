/*
 * fetch.c - SNAPSHOT FILES, and SNAPSHOT READ for each piece of each file that the repository lacks.
 *
 * Some pieces are asked for ahead, so that node, network and this disk work at the same time. Each comes with its sum.
 */
#include "tools/snapshot/backup/fetch.h"

#include "base/hash.h"
#include "tools/snapshot/repository/file_writer.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { PIECE_BYTES = 1 << 20, AHEAD = 4 };

/* ---- The list ---- */

static enum err list_failed(const struct link *l)
{
    return err_set(ERR_PROTOCOL, "%s: this version does not understand the reply to SNAPSHOT FILES", link_address(l));
}

static bool file_take(struct manifest_node *n, const struct answer *r)
{
    struct manifest_file *f = manifest_add_file(n);

    if (r->kind != ANSWER_ARRAY || r->count < 3 || r->items[1].kind != ANSWER_NUMBER || r->items[1].number < 0 ||
        strlen(answer_text(&r->items[0])) >= sizeof f->path || !manifest_id_valid(answer_text(&r->items[2])))
        return false;
    snprintf(f->path, sizeof f->path, "%s", answer_text(&r->items[0]));
    memcpy(f->id, answer_text(&r->items[2]), sizeof f->id);
    f->bytes = (uint64_t)r->items[1].number;
    return true;
}

/* Versions before 0.7.0 do not know UNCOMMITTED, and never wait for a commit. */
static enum err list_ask(struct link *l, bool allow_uncommitted, struct answer *out)
{
    if (allow_uncommitted) {
        enum err e = link_ask(l, out, "SNAPSHOT", "FILES", "UNCOMMITTED");

        if (e == OK || strstr(err_text(), "wrong number of arguments") == NULL)
            return e;
    }
    return link_ask(l, out, "SNAPSHOT", "FILES");
}

enum err fetch_list(struct link *l, bool allow_uncommitted, struct manifest_node *n)
{
    const struct answer *position, *databases, *files;
    struct answer r;
    enum err e = OK;

    TRY(list_ask(l, allow_uncommitted, &r));
    position = answer_field(&r, "position");
    databases = answer_field(&r, "databases");
    files = answer_field(&r, "files");
    if (position == NULL || databases == NULL || files == NULL || files->kind != ANSWER_ARRAY)
        e = list_failed(l);
    for (size_t i = 0; e == OK && i < files->count; i++)
        if (!file_take(n, &files->items[i]))
            e = list_failed(l);
    if (e == OK) {
        n->position = (uint64_t)position->number;
        n->databases = (uint64_t)databases->number;
    }
    answer_free(&r);
    return e;
}

/* ---- One file ---- */

static enum err ask_piece(struct link *l, const struct manifest_file *f, uint64_t offset)
{
    char from[24], bytes[24];
    struct buf request = {0};
    enum err e;

    snprintf(from, sizeof from, "%" PRIu64, offset);
    snprintf(bytes, sizeof bytes, "%d", PIECE_BYTES);
    WORDS_STR(&request, "SNAPSHOT", "READ", f->path, from, bytes);
    e = link_send(l, &request);
    buf_free(&request);
    return e;
}

static enum err take_piece(struct link *l, const struct manifest_file *f, uint64_t at, struct answer *r)
{
    uint64_t due = f->bytes - at < PIECE_BYTES ? f->bytes - at : PIECE_BYTES;
    char sum[17];

    TRY(link_read(l, r));
    if (r->kind == ANSWER_ARRAY && r->count == 2 && r->items[0].text.size == due) {
        snprintf(sum, sizeof sum, "%016" PRIx64, hash_sum(buf_slice(&r->items[0].text)));
        if (strcmp(sum, answer_text(&r->items[1])) == 0)
            return OK;
    }
    answer_free(r);
    return err_set(ERR_CORRUPT, "%s: a part of %s was damaged or truncated in transit: run the backup again", link_address(l), f->path);
}

/* The file in the repository. */
struct copy {
    struct repository_draft draft;
    struct file_writer *writer;
    struct hash_run *sum;
    struct encrypted_run *run; /* NULL: it is not encrypted */
    struct buf encrypted;
};

static enum err copy_write(struct copy *c, struct slice bytes)
{
    hash_run_add(c->sum, bytes);
    return file_writer_add(c->writer, bytes);
}

/* bytes empty: the end. */
static enum err copy_add(struct copy *c, struct slice bytes)
{
    if (c->run == NULL)
        return copy_write(c, bytes);
    buf_clear(&c->encrypted);
    TRY(bytes.size > 0 ? encrypted_add(c->run, bytes, &c->encrypted) : encrypted_end(c->run, &c->encrypted));
    return copy_write(c, buf_slice(&c->encrypted));
}

static enum err copy_pieces(struct fetch *f, struct link *l, const struct manifest_file *file, struct copy *to)
{
    uint64_t asked = 0;
    enum err e = OK;

    for (uint64_t at = 0; at < file->bytes && e == OK;) {
        struct answer r;

        for (; e == OK && asked < file->bytes && asked - at < (uint64_t)AHEAD * PIECE_BYTES; asked += PIECE_BYTES)
            e = ask_piece(l, file, asked);
        if (e == OK)
            e = take_piece(l, file, at, &r);
        if (e != OK)
            break;
        e = copy_add(to, buf_slice(&r.items[0].text));
        at += r.items[0].text.size;
        progress_add(&f->progress, r.items[0].text.size);
        answer_free(&r);
    }
    return e == OK ? copy_add(to, (struct slice){0}) : e;
}

static enum err copy_file(struct fetch *f, struct link *l, struct manifest_file *file)
{
    struct repository_file as = {.sum = 0};
    const struct key *key = repository_key(f->repository);
    char name[REPOSITORY_NAME_MAX];
    struct copy c = {.writer = NULL};
    enum err e;

    TRY(repository_draft_begin(f->repository, &c.draft));
    c.writer = file_writer_new(c.draft.fd, c.draft.path, !c.draft.lasts);
    c.sum = hash_run_new();
    c.run = key != NULL ? encrypted_begin(key, file->id, ENCRYPT) : NULL;
    e = copy_pieces(f, l, file, &c);
    if (e == OK)
        e = file_writer_end(c.writer);
    file_writer_free(c.writer);
    file->sum = hash_run_end(c.sum);
    hash_run_free(c.sum);
    encrypted_free(c.run);
    buf_free(&c.encrypted);
    if (e == OK) {
        memcpy(as.id, file->id, sizeof as.id);
        as.sum = file->sum;
        e = repository_draft_keep(f->repository, &c.draft, repository_file_name(&as, name));
    }
    repository_draft_end(&c.draft);
    return e;
}

/* ---- All ---- */

/* A file of another size was cut by whoever keeps the repository's disk: it is copied again. */
static bool is_there(struct fetch *f, struct manifest_file *file)
{
    const struct repository_file *known = repository_find(f->repository, file->id);

    if (known == NULL || known->bytes != repository_file_bytes(f->repository, file->bytes))
        return false;
    file->sum = known->sum;
    return true;
}

enum err fetch_files(struct fetch *f, struct link *l, struct manifest_node *n)
{
    for (size_t i = n->count; i-- > 0;) { /* store/ before log/: after an interruption the next backup needs its files again */
        struct manifest_file *file = &n->files[i];

        if (is_there(f, file)) {
            f->there++;
            f->there_bytes += file->bytes;
            continue;
        }
        TRY(copy_file(f, l, file));
        f->copied++;
        f->copied_bytes += file->bytes;
        TRY(f->between(f->context));
    }
    return OK;
}

uint64_t fetch_missing(const struct fetch *f, const struct manifest_node *n)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < n->count; i++)
        sum += repository_find(f->repository, n->files[i].id) == NULL ? n->files[i].bytes : 0;
    return sum;
}
