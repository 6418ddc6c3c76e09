/*
 * masters.c - compares the histories of a backup's nodes with those of the archive.
 *
 * A master that joined after the backup began empty, so its whole log is its data. Its history has nothing in common with any of the
 * backup. Nor has that of another cluster which archives into the same repository; only the operator can tell the two apart.
 */
#include "tools/snapshot/masters.h"

#include "base/check.h"
#include "persistence/archive.h"
#include "persistence/wal_reader.h"
#include "tools/snapshot/progress.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct masters {
    const struct repository *repository;
    struct history *histories; /* of the manifest's nodes, then of the masters that were found */
    size_t count;
    struct archive_run *runs;
    size_t run_count;
};

/* ---- The backup's histories ---- */

static enum err history_decode(const struct repository *r, const char *id, struct slice bytes, struct history *out)
{
    struct encrypted_run *run;
    struct buf plain = {0};
    enum err e;

    if (repository_key(r) == NULL)
        return history_parse(bytes, out);
    run = encrypted_begin(repository_key(r), id, DECRYPT);
    if ((e = encrypted_add(run, bytes, &plain)) == OK && (e = encrypted_end(run, &plain)) == OK)
        e = history_parse(buf_slice(&plain), out);
    encrypted_free(run);
    buf_free(&plain);
    return e;
}

static enum err history_of_node(const struct repository *r, const struct manifest_node *n, struct history *out)
{
    const struct repository_file *f = NULL;
    uint8_t bytes[HISTORY_FILE_BYTES_MAX];
    ssize_t size;
    int fd;
    enum err e;

    for (size_t i = 0; i < n->count; i++)
        if (strcmp(n->files[i].path, "log/" HISTORY_FILE) == 0)
            f = repository_find(r, n->files[i].id);
    if (f == NULL)
        return err_set(ERR_CORRUPT, "the repository lacks the file log/" HISTORY_FILE " of %s", n->address);
    TRY(repository_file_open(r, f, &fd));
    size = read(fd, bytes, sizeof bytes);
    e = size < 0 ? repository_failed(f->id) : history_decode(r, f->id, slice_of(bytes, (size_t)size), out);
    close(fd);
    return e;
}

/* ---- Masters that it lacks ---- */

static bool is_known(const struct masters *s, const struct history *h)
{
    lsn_t branch;

    for (size_t i = 0; i < s->count; i++)
        if (history_branch(&s->histories[i], UINT64_MAX, h, UINT64_MAX, &branch))
            return true;
    return false;
}

/* Whether a run made no key until then, like that of a node which went on to be a replica. One that cannot be read may have. */
static bool is_keyless(struct vfs *vfs, const char *path, const struct archive_run *run, msec_t until_ms)
{
    struct frame f = {.end = run->begun};
    struct wal_reader *reader;
    bool keys = false;
    enum err e = OK;

    if (wal_reader_open_dir(vfs, path, run->begun, &reader) != OK)
        return false;
    while (!keys && f.end < run->reached && (e = wal_reader_next(reader, &f)) == OK && f.head.time_ms <= until_ms)
        for (uint32_t i = 0; i < f.effects; i++)
            keys |= frame_effect(&f, i).keys > 0;
    wal_reader_close(reader);
    return e == OK && !keys;
}

static enum err find_added(struct masters *s, const char *dir, msec_t from_ms, msec_t until_ms)
{
    struct vfs *vfs = repository_vfs(s->repository);

    for (const struct archive_run *run = s->runs; run < s->runs + s->run_count; run++) {
        char path[VFS_PATH_MAX];
        struct history h;

        if (run->reached == run->begun || run->reached_ms < from_ms || run->begun_ms > until_ms)
            continue;
        archive_path(run, dir, path);
        TRY(history_load(vfs, path, &h));
        if (!is_known(s, &h) && !is_keyless(vfs, path, run, until_ms))
            memcpy(s->histories[s->count++].replid, h.ancestors_count > 0 ? h.ancestors[h.ancestors_count - 1].replid : h.replid,
                   sizeof h.replid);
    }
    return OK;
}

static void add_nodes(const struct masters *s, struct manifest *m)
{
    while (m->count < s->count) {
        const struct history *h = &s->histories[m->count];
        struct manifest_node *n = manifest_add_node(m);

        snprintf(n->address, sizeof n->address, "added after the backup");
        memcpy(n->first_replid, h->replid, sizeof n->first_replid);
        n->databases = m->nodes[0].databases;
    }
}

/* ---- One moment ---- */

static enum err latest_of_all(const struct masters *s, const struct manifest *m, struct until *u)
{
    char time[PROGRESS_TEXT_MAX];
    size_t slowest = m->count;

    for (size_t i = 0; i < m->count; i++) {
        msec_t reached_ms = INT64_MAX;
        enum err e = until_reach(s->repository, &s->histories[i], m->nodes[i].position, &reached_ms);

        if (e != OK && e != ERR_NOT_FOUND) /* a node without an archive is refused when its turn comes */
            return e;
        if (reached_ms < u->time_ms) {
            u->time_ms = reached_ms;
            slowest = i;
        }
    }
    if (slowest == m->count)
        return OK;
    u->wanted = u->time_ms > m->time_ms;
    printf("the last moment that all nodes have archived is %s.%03d UTC, where the log of node %zu (%s) ends%s\n"
           "--until all restores what each node has archived, which is not one moment\n", progress_time(u->time_ms, time),
           (int)(u->time_ms % 1000), slowest + 1, m->nodes[slowest].address,
           u->wanted ? "" : "; the backup is newer and is restored as it is");
    return OK;
}

static enum err settle(struct masters *s, const char *dir, bool added, struct until *u, struct manifest *m)
{
    for (; s->count < m->count; s->count++)
        TRY(history_of_node(s->repository, &m->nodes[s->count], &s->histories[s->count]));
    TRY(find_added(s, dir, m->time_ms, u->time_ms));
    if (added)
        add_nodes(s, m);
    else if (s->count > m->count)
        fprintf(stderr, "warning: the keys of %zu master(s) are left out: their log is archived, but the backup lacks them. If they joined "
                        "this cluster, use restore --keys or export with --added-masters\n", s->count - m->count);
    return u->latest && m->count > 1 ? latest_of_all(s, m, u) : OK;
}

enum err masters_settle(const struct repository *r, bool added, struct until *u, struct manifest *m)
{
    struct masters s = {.repository = r};
    char dir[VFS_PATH_MAX];
    enum err e;

    if (!m->cluster || !u->wanted || u->position != UINT64_MAX)
        return added ? err_set(ERR_INVALID, "--added-masters needs the backup of a cluster, and --until with a time, latest or all") : OK;
    vfs_path(dir, repository_path(r), ARCHIVE_FOLDER);
    TRY(archive_runs(repository_vfs(r), dir, &s.runs, &s.run_count));
    s.histories = calloc(m->count + s.run_count, sizeof *s.histories);
    check(s.histories != NULL);
    e = settle(&s, dir, added, u, m);
    free(s.histories);
    free(s.runs);
    return e;
}
