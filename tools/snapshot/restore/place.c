/*
 * place.c - log/ and store/ are filled in the folder restore.unfinished, synced, and then renamed to their places.
 *
 * A server does not start where that folder is (server/node_open.c). It is made before anything else and removed last, so whatever an
 * interruption leaves is refused. The next restore removes what this one had renamed: log/ has gone from there, store/ has not.
 */
#include "tools/snapshot/restore/place.h"

#include "base/alloc.h"
#include "base/folder.h"
#include "base/hash.h"
#include "engine/store/damage.h"
#include "engine/store/files.h"
#include "persistence/atomic_file.h"
#include "persistence/restored.h"
#include "persistence/wal_reader.h"
#include "tools/snapshot/common/destination.h"
#include "tools/snapshot/repository/file_writer.h"
#include "tools/snapshot/restore/seam.h"
#include "tools/snapshot/timeline/replay.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define UNFINISHED "restore.unfinished" /* as in server/node_open.c */
#define NOTE_START "The first start begins a new history.\nRestored "

enum { BLOCK_BYTES = 256 << 10, NOTE_BYTES_MAX = sizeof NOTE_START + UNTIL_TEXT_MAX };

static const char *const parts[] = {"log", "nodes.conf", "store"}; /* in the order in which they are renamed */

enum { PARTS = sizeof parts / sizeof *parts };

struct placing {
    const struct place *p;
    char dir[VFS_PATH_MAX], inside[VFS_PATH_MAX];
    struct stat owner; /* of the folder */
    struct hash_run *run;
    uint8_t *block;
    struct buf plain; /* what an encrypted file's block says */
};

/* Only root may give files away, and only root needs to. */
static enum err give(const struct placing *g, int fd, const char *path)
{
    return geteuid() != 0 || fchown(fd, g->owner.st_uid, g->owner.st_gid) == 0 ? OK : repository_failed(path);
}

static enum err make_folder(const struct placing *g, const char *path)
{
    int fd;
    enum err e;

    if (mkdir(path, 0755) != 0)
        return repository_failed(path);
    fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return repository_failed(path);
    e = give(g, fd, path);
    close(fd);
    return e;
}

/* ---- Files ---- */

/* run: NULL if the file is not encrypted. */
static enum err copy_bytes(struct placing *g, struct encrypted_run *run, int from, struct file_writer *to, const char *from_path)
{
    for (;;) {
        ssize_t n = read(from, g->block, BLOCK_BYTES);

        if (n < 0)
            return repository_failed(from_path);
        buf_clear(&g->plain);
        hash_run_add(g->run, slice_of(g->block, (size_t)n));
        if (run != NULL)
            TRY(n > 0 ? encrypted_add(run, slice_of(g->block, (size_t)n), &g->plain) : encrypted_end(run, &g->plain));
        TRY(file_writer_add(to, run != NULL ? buf_slice(&g->plain) : slice_of(g->block, (size_t)n)));
        if (n == 0)
            return file_writer_end(to);
        progress_add(g->p->progress, (uint64_t)n);
    }
}

static enum err copy_file(struct placing *g, const struct manifest_file *f, const struct repository_file *there, const char *to)
{
    char from[VFS_PATH_MAX];
    const struct key *key = repository_key(g->p->repository);
    struct encrypted_run *run = key != NULL ? encrypted_begin(key, f->id, DECRYPT) : NULL;
    int in = -1, out = -1;
    uint64_t sum;
    enum err e = repository_file_open(g->p->repository, there, &in);

    repository_file_path(g->p->repository, there, from);
    if (e == OK && (out = open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644)) < 0)
        e = repository_failed(to);
    if (e == OK) {
        struct file_writer *writer = file_writer_new(out, to, g->p->link);

        e = copy_bytes(g, run, in, writer, from);
        file_writer_free(writer);
    }
    encrypted_free(run);
    sum = hash_run_end(g->run);
    if (e == ERR_CORRUPT || (e == OK && sum != f->sum))
        e = err_set(ERR_CORRUPT, "%s is damaged. Restore another backup (cairn-snapshot verify shows which ones are intact)", from);
    if (e == OK)
        e = give(g, out, to);
    if (in >= 0)
        close(in);
    if (out >= 0 && close(out) != 0 && e == OK)
        e = repository_failed(to);
    return e;
}

static enum err put_file(struct placing *g, const struct manifest_file *f)
{
    struct repository_file there;
    char from[VFS_PATH_MAX], to[VFS_PATH_MAX];
    bool sorted = store_file_is_sorted(f->path);
    enum err e;

    if (!repository_locate(g->p->repository, f, &there))
        return err_set(ERR_CORRUPT, "the repository lacks the file %s (%s)", f->path, f->id);
    repository_file_path(g->p->repository, &there, from);
    vfs_path(to, g->inside, f->path);
    if (g->p->link && repository_is_plain_folder(g->p->repository) && sorted && link(from, to) == 0) {
        progress_add(g->p->progress, f->bytes);
        return OK;
    }
    TRY(copy_file(g, f, &there, to));
    /* Early versions backed up damaged files. A server that this tool starts for itself notices the damage when it reads the keys. */
    e = sorted && !g->p->link ? store_check_sorted_file(to) : OK;
    if (e != ERR_CORRUPT)
        return e;
    return err_context(e, "%s was already damaged when it was backed up. Restore another backup, or single keys with --keys", f->path);
}

/* A server takes damage at the end of its log for a torn write and cuts it off, so it would start with a part of the backup. */
static enum err log_check(const struct manifest_node *n, const char *dir)
{
    struct wal_reader *reader = NULL;
    struct wal_reader_place place = {.position = 0};
    struct frame f;
    enum err e = wal_reader_open_dir(vfs_posix(), dir, 0, &reader);

    while (e == OK)
        e = wal_reader_next(reader, &f);
    if (reader != NULL)
        wal_reader_place(reader, &place);
    wal_reader_close(reader);
    if (e == ERR_IO)
        return e;
    if (e == ERR_NOT_FOUND && place.position == n->position)
        return OK;
    return err_set(ERR_CORRUPT, "the log of %s in this backup is damaged: it ends at position %" PRIu64 " instead of %" PRIu64
                                ". Restore another backup", n->address, place.position, n->position);
}

static enum err fill(struct placing *g)
{
    static const char *const folders[] = {"log", "store"};
    const struct source *s = g->p->source;
    char path[VFS_PATH_MAX], note[NOTE_BYTES_MAX], moment[UNTIL_TEXT_MAX];

    TRY(make_folder(g, g->inside));
    for (size_t i = 0; i < sizeof folders / sizeof *folders; i++) {
        vfs_path(path, g->inside, folders[i]);
        TRY(make_folder(g, path));
    }
    for (size_t i = 0; s->node != NULL && i < s->node->count; i++)
        if (strcmp(s->node->files[i].path, SETTINGS_PATH) != 0)
            TRY(put_file(g, &s->node->files[i]));
    vfs_path(path, g->inside, "log");
    if (s->node != NULL)
        TRY(log_check(s->node, path));
    if (s->node != NULL && s->until.wanted)
        TRY(seam_check(s, path));
    if (s->until.wanted)
        TRY(replay_write(s, path, g->p->slots));
    snprintf(note, sizeof note, NOTE_START "%s\n", until_describe(&s->until, moment));
    TRY(atomic_file_write(vfs_posix(), path, RESTORED_FILE, slice_str(note)));
    return geteuid() != 0 ? OK : destination_give(path, &g->owner);
}

static enum err write_nodes_conf(struct placing *g)
{
    char path[VFS_PATH_MAX];
    FILE *f;
    enum err e;

    vfs_path(path, g->inside, "nodes.conf");
    f = fopen(path, "we");
    if (f == NULL)
        return repository_failed(path);
    e = fwrite(g->p->nodes_conf.data, g->p->nodes_conf.size, 1, f) == 1 ? give(g, fileno(f), path) : repository_failed(path);
    if (fclose(f) != 0 && e == OK)
        e = repository_failed(path);
    return e;
}

/* ---- Into place ---- */

static enum err move(struct placing *g, const char *name)
{
    char from[VFS_PATH_MAX], to[VFS_PATH_MAX];

    vfs_path(from, g->inside, name);
    vfs_path(to, g->dir, name);
    return rename(from, to) == 0 ? vfs_posix()->sync_dir(vfs_posix()->context, g->dir) : repository_failed(to);
}

static enum err place(struct placing *g)
{
    TRY(fill(g));
    if (g->p->nodes_conf.size > 0)
        TRY(write_nodes_conf(g));
    if (!g->p->link)
        TRY(folder_sync_all(g->inside));
    for (size_t i = 0; i < PARTS; i++)
        if (g->p->nodes_conf.size > 0 || strcmp(parts[i], "nodes.conf") != 0) /* a node that is in no cluster has no nodes.conf */
            TRY(move(g, parts[i]));
    return destination_finish(g->inside);
}

/* Returns whether they are gone. */
static bool remove_parts(const struct placing *g, size_t count)
{
    char path[VFS_PATH_MAX];
    bool gone = true;

    for (size_t i = 0; i < count; i++) {
        vfs_path(path, g->dir, parts[i]);
        gone &= unlink(path) == 0 || folder_remove(path);
    }
    return gone;
}

static enum err clear_interrupted(const struct placing *g)
{
    bool was_interrupted, has_store, has_log;

    TRY(folder_has(g->dir, UNFINISHED, &was_interrupted));
    if (!was_interrupted)
        return OK;
    TRY(folder_has(g->inside, "store", &has_store));
    TRY(folder_has(g->inside, "log", &has_log));
    if ((has_store && !has_log && !remove_parts(g, PARTS - 1)) || !folder_remove(g->inside))
        return err_set(ERR_IO, "cannot remove what an interrupted restore left in %s", g->dir);
    return OK;
}

enum err place_node(const struct place *p, const char *dir)
{
    struct placing g = {.p = p};
    enum err e;

    if ((size_t)snprintf(g.dir, sizeof g.dir, "%s", dir) >= sizeof g.dir - 256)
        return err_set(ERR_INVALID, "the path is too long");
    TRY(folder_make(dir, 0755));
    vfs_path(g.inside, dir, UNFINISHED);
    TRY(clear_interrupted(&g));
    TRY(destination_check_empty(dir));
    if (stat(dir, &g.owner) != 0)
        return repository_failed(dir);
    g.run = hash_run_new();
    g.block = xmalloc(BLOCK_BYTES);
    e = place(&g);
    if (e != OK && remove_parts(&g, PARTS))
        folder_remove(g.inside);
    hash_run_free(g.run);
    free(g.block);
    buf_free(&g.plain);
    return e;
}

bool place_read_moment(const char *dir, char out[UNTIL_TEXT_MAX])
{
    const size_t start = strlen(NOTE_START);
    struct buf note = {0};
    bool found = atomic_file_read(vfs_posix(), dir, "log/" RESTORED_FILE, NOTE_BYTES_MAX, &note) == OK && note.size > start &&
                 memcmp(note.data, NOTE_START, start) == 0;

    if (found)
        snprintf(out, UNTIL_TEXT_MAX, "%.*s", (int)(note.size - start - 1), (const char *)note.data + start);
    buf_free(&note);
    return found;
}
