/*
 * look.c - cairn-snapshot list, show, verify: what a repository holds, and whether it is whole.
 */
#include "tools/snapshot/parts.h"

#include "base/check.h"
#include "base/hash.h"
#include "tools/snapshot/archived.h"
#include "tools/snapshot/progress.h"
#include "tools/snapshot/report.h"
#include "tools/snapshot/repository.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

enum { BLOCK_BYTES = 1 << 20 };

/* ---- list ---- */

static enum err list(const char **words, size_t count)
{
    struct repository *r;
    struct repository_names names;
    enum err e;

    (void)count;
    TRY(repository_open(words[0], REPOSITORY_READ, &r));
    e = repository_names(r, &names);
    if (e == OK && names.count > 0)
        printf("%-22s%-22s%6s%8s%12s\n", "NAME", "TIME (UTC)", "NODES", "FILES", "SIZE");
    for (size_t i = 0; e == OK && i < names.count; i++) {
        char time[PROGRESS_TEXT_MAX], size[PROGRESS_TEXT_MAX];
        struct manifest m;

        if (repository_load(r, names.names[i], &m) != OK) {
            printf("%-22sdamaged: %s\n", names.names[i], err_text());
            continue;
        }
        printf("%-22s%-22s%6zu%8zu%12s\n", m.name, progress_time(m.time_ms, time), m.count, manifest_files(&m),
               progress_bytes(manifest_bytes(&m), size));
        manifest_free(&m);
    }
    if (e == OK) {
        repository_names_free(&names);
        e = archived_print(r);
    }
    repository_close(r);
    return e;
}

int part_list(int argc, char **argv)
{
    static const struct option_row rows[] = {REPOSITORY_ROWS};
    static const struct command_words c = {
        .usage = "list [OPTIONS] REPOSITORY",
        .about = "Lists the backups of REPOSITORY, the oldest first, and the archived log. Backups share files: sizes are of each alone.\n",
        .rows = rows, .count = sizeof rows / sizeof *rows, .least = 1, .most = 1};

    return part_run(&c, argc, argv, list);
}

/* ---- show ---- */

static bool show_files;

static enum err show(const char **words, size_t count)
{
    char time[PROGRESS_TEXT_MAX], size[PROGRESS_TEXT_MAX];
    struct repository *r;
    struct manifest m;
    enum err e;

    TRY(repository_open(words[0], REPOSITORY_READ, &r));
    e = repository_load(r, count > 1 ? words[1] : "latest", &m);
    repository_close(r);
    TRY(e);
    printf("name:%s\ntime:%s UTC\ncluster:%s\nnodes:%zu\nfiles:%zu\nbytes:%" PRIu64 "\n", m.name, progress_time(m.time_ms, time),
           m.cluster ? "yes" : "no", m.count, manifest_files(&m), manifest_bytes(&m));
    for (size_t i = 0; i < m.count; i++) {
        const struct manifest_node *n = &m.nodes[i];
        uint64_t bytes = 0;

        for (size_t k = 0; k < n->count; k++)
            bytes += n->files[k].bytes;
        printf("node %zu:%s, %zu files, %s, position %" PRIu64 ", databases %" PRIu64 "%s%s\n", i + 1, n->address, n->count,
               progress_bytes(bytes, size), n->position, n->databases, m.cluster ? ", slots " : "",
               m.cluster ? (const char *)n->slots.data : "");
        for (size_t k = 0; show_files && k < n->count; k++)
            printf("  %12" PRIu64 "  %s.%016" PRIx64 "  %s\n", n->files[k].bytes, n->files[k].id, n->files[k].sum, n->files[k].path);
    }
    manifest_free(&m);
    return OK;
}

int part_show(int argc, char **argv)
{
    static const struct option_row rows[] = {{"--files", NULL, OPTION_FLAG, &show_files, NULL, "name every file too"}, REPOSITORY_ROWS};
    static const struct command_words c = {
        .usage = "show [OPTIONS] REPOSITORY [NAME]", .about = "Describes one backup, by default the latest.\n",
        .rows = rows, .count = sizeof rows / sizeof *rows, .least = 1, .most = 2};

    return part_run(&c, argc, argv, show);
}

/* ---- verify ---- */

static struct link_options asked;
static bool report;

struct verify {
    struct repository *repository;
    struct progress progress;
    uint64_t findings;
};

static void found(struct verify *v, const char *what)
{
    v->findings++;
    fprintf(stderr, "cairn-snapshot verify: %s\n", what);
}

static void found_in_log(void *context)
{
    found(context, err_text());
}

/* Whether a block, or with n 0 the end, is what somebody with the key has written. */
static enum err open_block(struct encrypted_run *run, struct slice bytes, struct buf *plain)
{
    buf_clear(plain);
    if (run == NULL)
        return OK;
    return bytes.size > 0 ? encrypted_add(run, bytes, plain) : encrypted_end(run, plain);
}

static enum err sum_file(struct verify *v, const char *path, const struct repository_file *f, struct hash_run *run, uint64_t *sum)
{
    const struct key *key = repository_key(v->repository);
    struct encrypted_run *encrypted = key != NULL ? encrypted_begin(key, f->id, DECRYPT) : NULL;
    uint8_t *block = malloc(BLOCK_BYTES);
    struct buf plain = {0};
    int fd = -1;
    enum err e = repository_file_open(v->repository, f, &fd);
    ssize_t n = -1;

    check(block != NULL);
    if (fd >= 0) {
        (void)posix_fadvise(fd, 0, 0, POSIX_FADV_SEQUENTIAL);
        while ((n = read(fd, block, BLOCK_BYTES)) > 0) {
            hash_run_add(run, slice_of(block, (size_t)n));
            if (e == OK)
                e = open_block(encrypted, slice_of(block, (size_t)n), &plain);
            progress_add(&v->progress, (uint64_t)n);
        }
        (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED); /* it was read for this only */
    }
    if (e == OK && n == 0)
        e = open_block(encrypted, (struct slice){0}, &plain);
    *sum = hash_run_end(run);
    if (n < 0 && fd >= 0)
        e = repository_failed(path);
    if (fd >= 0)
        close(fd);
    encrypted_free(encrypted);
    buf_free(&plain);
    free(block);
    return e == OK ? OK : err_context(e, "%s", path);
}

/* Every file that is there, whether a backup names it or not. */
static void verify_files(struct verify *v)
{
    size_t count;
    const struct repository_file *files = repository_files(v->repository, &count);
    struct hash_run *run = hash_run_new();

    for (size_t i = 0; i < count; i++) {
        char path[VFS_PATH_MAX];
        uint64_t sum;

        repository_file_path(v->repository, &files[i], path);
        if (sum_file(v, path, &files[i], run, &sum) != OK) {
            found(v, err_text());
        } else if (sum != files[i].sum) {
            (void)err_set(ERR_CORRUPT, "%s is damaged: its bytes are not those that were written", path);
            found(v, err_text());
        }
    }
    hash_run_free(run);
}

static void verify_manifest(struct verify *v, const struct manifest *m)
{
    for (size_t i = 0; i < m->count; i++)
        for (size_t k = 0; k < m->nodes[i].count; k++) {
            const struct manifest_file *f = &m->nodes[i].files[k];
            const struct repository_file *there = repository_find(v->repository, f->id);

            if (there != NULL && there->sum == f->sum && there->bytes == repository_file_bytes(v->repository, f->bytes))
                continue;
            (void)err_set(ERR_CORRUPT, "backup %s cannot be restored: its file %s (%s) is missing or another one", m->name, f->path, f->id);
            found(v, err_text());
        }
}

static enum err verify(const char **words, size_t count)
{
    struct verify v = {.progress.what = "reading"};
    struct repository_names names;
    double seconds;
    char size[PROGRESS_TEXT_MAX];
    enum err e;

    (void)count;
    TRY(repository_open(words[0], REPOSITORY_READ, &v.repository));
    e = repository_names(v.repository, &names);
    if (e != OK) {
        repository_close(v.repository);
        return e;
    }
    progress_begin(&v.progress);
    verify_files(&v);
    for (size_t i = 0; i < names.count; i++) {
        struct manifest m;

        if (repository_load(v.repository, names.names[i], &m) != OK) {
            found(&v, err_text());
            continue;
        }
        verify_manifest(&v, &m);
        manifest_free(&m);
    }
    if (archived_verify(v.repository, &v.progress, found_in_log, &v) != OK)
        found(&v, err_text());
    seconds = progress_end(&v.progress);
    printf("backups:%zu\nread:%s in %.1f s\nfindings:%" PRIu64 "\nstatus:%s\n", names.count, progress_bytes(v.progress.done, size), seconds,
           v.findings, v.findings == 0 ? "ok" : "damaged");
    if (v.findings == 0 && report)
        e = report_verified(v.repository, &asked);
    repository_names_free(&names);
    repository_close(v.repository);
    return v.findings == 0 ? e : err_set(ERR_CORRUPT, "the repository is damaged: take a new backup into a new folder");
}

int part_verify(int argc, char **argv)
{
    static const struct option_row rows[] = {
        REPOSITORY_ROWS,
        {"--report", NULL, OPTION_FLAG, &report, NULL, "if all is well, tell the node below, or its cluster: for metrics and alerts"},
    };
    static const struct command_words c = {
        .usage = "verify [OPTIONS] REPOSITORY",
        .about = "Reads every file of REPOSITORY and compares it with its sum, and every backup with the files that it needs.\n",
        .rows = rows, .count = sizeof rows / sizeof *rows, .link = &asked, .least = 1, .most = 1};

    return part_run(&c, argc, argv, verify);
}
