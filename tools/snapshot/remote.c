/*
 * remote.c - cairn-snapshot push and pull: a repository's copy in S3 or what speaks like it.
 *
 * The objects are the repository's files, by their names. Most are never changed, so only what the other side lacks is sent. The order is
 * the repository's own: files, then what names them. So a copy that was interrupted is whole but for its newest backups, and goes on.
 *
 * What is encrypted stays so, and no key is needed. The mark that names the key goes first; a repository without a key sends none.
 */
#include "tools/snapshot/parts.h"

#include "base/check.h"
#include "persistence/archive_notes.h"
#include "persistence/atomic_file.h"
#include "persistence/segment.h"
#include "tools/snapshot/interrupt.h"
#include "tools/snapshot/progress.h"
#include "tools/snapshot/repository.h"

#include <fts.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { NAME_BYTES = 160, RUN_BYTES_MAX = 1 << 16 };

/* In the order in which they are sent. */
enum kind {
    KIND_FILE,     /* files/<2>/<id>.<sum> */
    KIND_SEGMENT,  /* log/<run>/<segment> */
    KIND_HISTORY,  /* log/<run>/history and log/<run>/notes, which changes */
    KIND_RUN,      /* log/<run>.run, which changes */
    KIND_MANIFEST, /* snapshots/<name> */
    KIND_NONE,
};

struct object {
    char name[NAME_BYTES];
    enum kind kind;
    uint64_t bytes;
};

struct objects {
    struct object *all;
    size_t count;
    bool marked; /* there is a mark */
};

struct remote {
    struct repository *repository;
    struct s3 *s3;
    struct progress progress;
    struct objects here, there;
    uint64_t copied, same, deleted;
};

static bool delete_others;
static uint64_t rate_max;

/* ---- Names: those of the other side are outside bytes ---- */

static enum kind kind_of_log(const char *name)
{
    const char *inside = strchr(name, '/');
    size_t run = inside != NULL ? (size_t)(inside - name) : strlen(name);
    uint32_t generation;
    lsn_t first;

    if (run < ARCHIVE_NAME_BYTES || strspn(name, "0123456789abcdef-") < ARCHIVE_NAME_BYTES)
        return KIND_NONE;
    if (inside == NULL)
        return strcmp(name + ARCHIVE_NAME_BYTES, ".run") == 0 ? KIND_RUN : KIND_NONE;
    if (run != ARCHIVE_NAME_BYTES)
        return KIND_NONE;
    if (strcmp(inside + 1, HISTORY_FILE) == 0 || strcmp(inside + 1, ARCHIVE_NOTES_FILE) == 0)
        return KIND_HISTORY;
    return segment_name_parse(inside + 1, &generation, &first) ? KIND_SEGMENT : KIND_NONE;
}

static enum kind kind_of(const char *name)
{
    struct repository_file f;

    if (strncmp(name, "files/", 6) == 0)
        return repository_file_parse(name, &f) ? KIND_FILE : KIND_NONE;
    if (strncmp(name, "log/", 4) == 0)
        return kind_of_log(name + 4);
    if (strncmp(name, "snapshots/", 10) == 0 && manifest_name_valid(name + 10) && strstr(name, ".tmp") == NULL)
        return KIND_MANIFEST;
    return KIND_NONE;
}

static void object_add(void *context, const char *name, uint64_t bytes)
{
    struct objects *o = context;
    enum kind kind = strlen(name) < NAME_BYTES ? kind_of(name) : KIND_NONE;

    o->marked = o->marked || strcmp(name, REPOSITORY_MARK) == 0;
    if (kind == KIND_NONE)
        return;
    if ((o->count & (o->count - 1)) == 0) /* room for a power of two */
        o->all = realloc(o->all, (o->count == 0 ? 1 : 2 * o->count) * sizeof *o->all);
    check(o->all != NULL);
    o->all[o->count] = (struct object){.kind = kind, .bytes = bytes};
    memcpy(o->all[o->count++].name, name, strlen(name) + 1);
}

static int by_order(const void *a, const void *b)
{
    const struct object *left = a, *right = b;

    return left->kind != right->kind ? (int)left->kind - (int)right->kind : strcmp(left->name, right->name);
}

static void sort(struct objects *o)
{
    if (o->count > 0)
        qsort(o->all, o->count, sizeof *o->all, by_order);
}

static const struct object *find(const struct objects *o, const struct object *key)
{
    return o->count > 0 ? bsearch(key, o->all, o->count, sizeof *o->all, by_order) : NULL;
}

static bool is_same(const struct objects *other, const struct object *o)
{
    const struct object *there = find(other, o);

    return there != NULL && there->bytes == o->bytes && o->kind != KIND_RUN && o->kind != KIND_HISTORY;
}

static void list_here(struct remote *r)
{
    char *paths[] = {(char *)repository_path(r->repository), NULL};
    size_t skip = strlen(paths[0]) + 1;
    FTS *walk = fts_open(paths, FTS_PHYSICAL | FTS_NOCHDIR, NULL);

    for (FTSENT *e; walk != NULL && (e = fts_read(walk)) != NULL;)
        if (e->fts_info == FTS_F && e->fts_pathlen > skip)
            object_add(&r->here, e->fts_path + skip, (uint64_t)e->fts_statp->st_size);
    if (walk != NULL)
        fts_close(walk);
    sort(&r->here);
}

static enum err list_there(struct remote *r)
{
    TRY(s3_list(r->s3, "", true, object_add, &r->there));
    sort(&r->there);
    return OK;
}

/* Nothing if nothing is there. */
static enum err mark_there(struct remote *r, struct buf *out)
{
    if (r->there.marked)
        return s3_get_bytes(r->s3, REPOSITORY_MARK, out);
    if (r->there.count > 0)
        mark_format(NULL, out);
    return OK;
}

/* ---- Push ---- */

static enum err delete_kind(struct remote *r, bool manifests)
{
    for (size_t i = 0; i < r->there.count && delete_others; i++) {
        const struct object *o = &r->there.all[i];

        if ((o->kind == KIND_MANIFEST) != manifests || find(&r->here, o) != NULL)
            continue;
        TRY(s3_delete(r->s3, o->name));
        r->deleted++;
    }
    return OK;
}

/* What runs say is read before their segments are listed: a server may be adding to them. */
struct runs {
    struct run_text {
        char name[ARCHIVE_NAME_BYTES + 8];
        struct buf text;
    } *all;
    size_t count;
};

static void run_add(void *context, const char *name)
{
    struct runs *runs = context;

    if (kind_of_log(name) != KIND_RUN)
        return;
    if ((runs->count & (runs->count - 1)) == 0) /* room for a power of two */
        runs->all = realloc(runs->all, (runs->count == 0 ? 1 : 2 * runs->count) * sizeof *runs->all);
    check(runs->all != NULL);
    runs->all[runs->count] = (struct run_text){.text = {0}};
    memcpy(runs->all[runs->count++].name, name, strlen(name) + 1);
}

static enum err runs_read(const char *dir, struct runs *runs)
{
    struct vfs *vfs = vfs_posix();
    enum err e = vfs->list(vfs->context, dir, run_add, runs);

    for (size_t i = 0; i < runs->count && e == OK; i++)
        e = atomic_file_read(vfs, dir, runs->all[i].name, RUN_BYTES_MAX, &runs->all[i].text);
    return e == ERR_NOT_FOUND ? OK : e;
}

static void runs_free(struct runs *runs)
{
    for (size_t i = 0; i < runs->count; i++)
        buf_free(&runs->all[i].text);
    free(runs->all);
}

static enum err push_runs(struct remote *r, const struct runs *runs)
{
    for (size_t i = 0; i < runs->count; i++) {
        char name[VFS_PATH_MAX];

        vfs_path(name, ARCHIVE_FOLDER, runs->all[i].name);
        TRY(s3_put_bytes(r->s3, name, buf_slice(&runs->all[i].text)));
    }
    return OK;
}

static enum err push_all(struct remote *r, const struct runs *runs)
{
    bool runs_sent = false;

    for (size_t i = 0; i < r->here.count; i++)
        r->progress.total += is_same(&r->there, &r->here.all[i]) ? 0 : r->here.all[i].bytes;
    TRY(delete_kind(r, true));
    for (size_t i = 0; i < r->here.count; i++) {
        const struct object *o = &r->here.all[i];
        char path[VFS_PATH_MAX];

        if (o->kind >= KIND_RUN && !runs_sent) {
            TRY(push_runs(r, runs));
            runs_sent = true;
        }
        if (o->kind == KIND_RUN)
            continue;
        if (is_same(&r->there, o)) {
            r->same++;
            continue;
        }
        vfs_path(path, repository_path(r->repository), o->name);
        TRY(s3_put_path(r->s3, o->name, path));
        r->copied++;
    }
    return delete_kind(r, false);
}

/* Two repositories in one place would be of no use to either. */
static enum err push_mark(struct remote *r)
{
    struct slice mark = repository_mark(r->repository);
    struct buf there = {0}, plain = {0};
    enum err e = mark_there(r, &there);

    mark_format(NULL, &plain);
    if (e == OK && there.size > 0 && !slice_equal(buf_slice(&there), mark))
        e = err_set(ERR_INVALID, "%s holds a repository that is not encrypted, or is encrypted with another key: choose another location",
                    repository_s3.url);
    else if (e == OK && there.size == 0 && !slice_equal(buf_slice(&plain), mark))
        e = s3_put_bytes(r->s3, REPOSITORY_MARK, mark);
    buf_free(&there);
    buf_free(&plain);
    return e;
}

static enum err push(struct remote *r)
{
    struct runs runs = {.count = 0};
    char dir[VFS_PATH_MAX];
    enum err e;

    vfs_path(dir, repository_path(r->repository), ARCHIVE_FOLDER);
    e = push_mark(r);
    if (e == OK)
        e = runs_read(dir, &runs);
    if (e == OK) {
        list_here(r);
        e = push_all(r, &runs);
    }
    runs_free(&runs);
    return e;
}

/* ---- Pull ---- */

static enum err pull_one(struct remote *r, const struct object *o)
{
    struct repository_draft draft;
    struct repository_file f;
    uint64_t sum;
    enum err e;

    TRY(repository_draft_begin(r->repository, &draft));
    e = s3_get(r->s3, o->name, draft.fd, &sum);
    if (e == OK && o->kind == KIND_FILE && repository_file_parse(o->name, &f) && f.sum != sum)
        e = err_set(ERR_CORRUPT, "%s is damaged in the object storage", o->name);
    if (e == OK)
        e = repository_draft_keep(r->repository, &draft, o->name);
    repository_draft_end(&draft);
    return e;
}

static enum err pull(struct remote *r)
{
    list_here(r);
    for (size_t i = 0; i < r->there.count; i++)
        r->progress.total += is_same(&r->here, &r->there.all[i]) ? 0 : r->there.all[i].bytes;
    for (size_t i = 0; i < r->there.count; i++) {
        if (is_same(&r->here, &r->there.all[i])) {
            r->same++;
            continue;
        }
        TRY(pull_one(r, &r->there.all[i]));
        r->copied++;
    }
    return OK;
}

/* ---- Both ---- */

static enum err open_here(struct remote *r, const char *path, enum repository_use use)
{
    struct buf mark = {0};
    enum err e = OK;

    if (use == REPOSITORY_ADD)
        e = r->there.count > 0 ? mark_there(r, &mark) : err_set(ERR_NOT_FOUND, "%s holds no repository", repository_s3.url);
    if (e == OK)
        e = repository_open_sealed(path, use, buf_slice(&mark), &r->repository);
    buf_free(&mark);
    return e;
}

static void count_moved(void *progress, uint64_t bytes)
{
    progress_add(progress, bytes);
}

static enum err run(const char *repository, enum repository_use use, enum err (*copy)(struct remote *r))
{
    struct remote r = {.progress = {.what = use == REPOSITORY_ADD ? "pulling" : "pushing", .rate_max = rate_max}};
    struct s3_options o = repository_s3;
    char size[PROGRESS_TEXT_MAX];
    double seconds;
    enum err e;

    o.moved = count_moved;
    o.context = &r.progress;
    TRY(s3_open(&o, &r.s3));
    e = list_there(&r);
    if (e == OK)
        e = open_here(&r, repository, use);
    progress_begin(&r.progress);
    if (e == OK)
        e = copy(&r);
    seconds = progress_end(&r.progress);
    if (e == OK)
        printf("%" PRIu64 " files copied (%s) in %.1f s, %" PRIu64 " were there already, %" PRIu64 " deleted\n", r.copied,
               progress_bytes(r.progress.done, size), seconds, r.same, r.deleted);
    free(r.here.all);
    free(r.there.all);
    repository_close(r.repository);
    s3_close(r.s3);
    return e;
}

static enum err run_push(const char **words, size_t count)
{
    (void)count;
    repository_s3.url = words[1];
    interrupt_watch(&repository_s3);
    return run(words[0], REPOSITORY_READ, push);
}

static enum err run_pull(const char **words, size_t count)
{
    (void)count;
    repository_s3.url = words[0];
    return run(words[1], REPOSITORY_ADD, pull);
}

#define REMOTE_ROWS     \
    REPOSITORY_S3_ROWS, \
    {"--rate", NULL, OPTION_BYTES, &rate_max, "BYTES", "limit the bytes copied per second, for example 20mb (default: no limit)"}

int part_push(int argc, char **argv)
{
    static const struct option_row rows[] = {
        REMOTE_ROWS,
        {"--delete", NULL, OPTION_FLAG, &delete_others, NULL, "also delete the objects of files that prune has deleted from REPOSITORY"},
    };
    static const struct command_words c = {
        .usage = "push [OPTIONS] REPOSITORY s3://BUCKET/FOLDER",
        .about = "Copies the files of REPOSITORY that the object storage does not have yet.\n"
                 "Credentials come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or from the AWS profile (AWS_PROFILE).\n",
        .rows = rows, .count = sizeof rows / sizeof *rows, .least = 2, .most = 2};

    return part_run(&c, argc, argv, run_push);
}

int part_pull(int argc, char **argv)
{
    static const struct option_row rows[] = {REMOTE_ROWS};
    static const struct command_words c = {
        .usage = "pull [OPTIONS] s3://BUCKET/FOLDER REPOSITORY",
        .about = "Copies the files that REPOSITORY lacks from object storage. REPOSITORY is a directory, and is created if necessary.\n",
        .rows = rows, .count = sizeof rows / sizeof *rows, .least = 2, .most = 2};

    return part_run(&c, argc, argv, run_pull);
}
