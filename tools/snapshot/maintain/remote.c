/*
 * remote.c - cairn-snapshot push and pull: a repository's copy in S3 or what speaks like it.
 *
 * The objects are the repository's files, by their names. Most are never changed, so only what the other side lacks is sent. The order is
 * the repository's own: files, then what names them. So a copy that was interrupted is whole but for its newest backups, and goes on.
 *
 * Backups and archiving may go on at the source. So it is listed twice: manifests and runs are those of the first listing, the runs are
 * read at once, and the second listing then has all files and segments that they name.
 *
 * What is encrypted stays so, and a key only adds checks. The mark that names the key goes first; a repository without a key sends none.
 */
#include "persistence/archive.h"
#include "tools/snapshot/client/parts.h"
#include "tools/snapshot/maintain/copy_check.h"
#include "tools/snapshot/maintain/copy_fork.h"
#include "tools/snapshot/maintain/copy_run.h"

#include "base/check.h"
#include "base/folder.h"
#include "base/hash.h"
#include "persistence/atomic_file.h"
#include "tools/snapshot/common/interrupt.h"
#include "tools/snapshot/common/progress.h"
#include "tools/snapshot/repository/bucket_lock.h"
#include "tools/snapshot/repository/repository.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <utime.h>

enum { RUN_BYTES_MAX = 1 << 16, READ_BYTES = 1 << 16 };

struct remote {
    struct repository *repository;
    struct s3 *s3;
    struct bucket_lock *lock; /* of a push */
    struct progress progress;
    struct listing here, there;
    struct listing earlier; /* the first listing of the source */
    uint64_t copied, same, deleted, damaged, conflicts;
    struct copy_sides sides;
};

static bool delete_others, assume_pruned;
static uint64_t rate_max;

/* ---- The two sides ---- */

static bool may_change(const struct listing *side, const struct object *o)
{
    return o->kind == KIND_RUN || o->kind == KIND_HISTORY ||
           (o->kind == KIND_SEGMENT && strcmp(listing_last_segment(side, o)->name, o->name) == 0);
}

/* The files of a run that change are copied, unless the other side has more of that run and is going to keep it. */
static bool needs_copy(const struct copy_sides *sides, const struct object *o)
{
    const struct object *there = listing_find(sides->to, o);

    if (there == NULL)
        return true;
    if (o->kind == KIND_DELETION)
        return o->bytes > there->bytes;
    if (o->kind != KIND_RUN && o->kind != KIND_HISTORY && there->bytes == o->bytes)
        return false;
    return !may_change(sides->from, o) || !copy_run_is_older(sides, o) || (delete_others && copy_run_has_less(sides, o));
}

/* For the objects that have no checksum in their name. */
static bool is_truncated(const struct listing *to, const struct object *o)
{
    const struct object *there = listing_find(to, o);

    return (o->kind == KIND_SEGMENT || o->kind == KIND_MANIFEST) && there != NULL && o->bytes < there->bytes;
}

static enum err list_here(struct remote *r)
{
    static const char *const folders[] = {"snapshots", ARCHIVE_FOLDER, "files", "deleted"};

    for (size_t i = 0; i < sizeof folders / sizeof *folders; i++)
        TRY(folder_list_files(repository_path(r->repository), folders[i], FOLDER_REFUSE_BROKEN_LINKS, &r->here, listing_add));
    listing_sort(&r->here);
    return OK;
}

static enum err list_there(struct remote *r)
{
    TRY(s3_list(r->s3, "", true, listing_add, &r->there));
    listing_sort(&r->there);
    return OK;
}

/* Reads the texts of the runs in a listing of the folder or of the bucket. */
static enum err read_runs(struct remote *r, struct listing *side, bool of_folder)
{
    for (size_t i = 0; i < side->count; i++) {
        struct object *o = &side->all[i];

        if (o->kind != KIND_RUN || o->bytes > RUN_BYTES_MAX) /* an empty text counts as damaged */
            continue;
        TRY(of_folder ? atomic_file_read(vfs_posix(), repository_path(r->repository), o->name, RUN_BYTES_MAX, &o->text)
                      : s3_get_bytes(r->s3, o->name, &o->text));
    }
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

/* ---- Copying ---- */

typedef enum err copy_object(struct remote *r, struct object *o);

static bool names_others(const struct object *o)
{
    return o->kind >= KIND_RUN;
}

/* A damaged file must not replace a good copy, nor keep other backups from being copied. */
static void pass_over(struct remote *r, struct object *o, const char *reason)
{
    fprintf(stderr, "cairn-snapshot: %s %s, and is not copied\n", o->name, reason);
    o->refused = true;
    r->damaged++;
}

/* Sets o->refused if the object is a text that must not be copied. `path` is a local file with its content, which a run has in o->text. */
static enum err check_text(struct remote *r, struct object *o, const char *path)
{
    const char *folder = repository_path(r->repository), *objection;
    struct buf content = {0};
    enum err e = OK;

    if (o->kind == KIND_DELETION || o->kind == KIND_FILE || o->kind == KIND_SEGMENT)
        return OK;
    if (o->kind != KIND_RUN)
        e = atomic_file_read(vfs_posix(), folder, path + strlen(folder) + 1, MANIFEST_BYTES_MAX, &content);
    if (e == OK && (objection = copy_objection(&r->sides, o, buf_slice(o->kind == KIND_RUN ? &o->text : &content))) != NULL)
        pass_over(r, o, objection);
    if (e == OK && !o->refused && !delete_others && copy_run_has_stale_notes(&r->sides, o, buf_slice(&content))) {
        fprintf(stderr, "cairn-snapshot: %s is older than the destination's log and may lack moves of slots, so it is not copied. To go "
                        "back to the older state of that run, delete its .run file in the destination too\n", o->name);
        o->refused = true;
        r->conflicts++;
    }
    buf_free(&content);
    return e;
}

/* Only the content of a segment says where it ends, and that may be encrypted. */
static void warn_of_gaps(const struct copy_sides *sides)
{
    const struct listing *from = sides->from, *to = sides->to;

    for (size_t i = 0; i < from->count && !delete_others; i++) {
        const struct object *o = &from->all[i], *last = o->kind == KIND_RUN ? listing_last_segment(to, o) : NULL;

        if (last != NULL && last->name[0] != '\0' && listing_find(from, last) == NULL && !copy_run_has_less(sides, o))
            fprintf(stderr, "cairn-snapshot: warning: the source has pruned the log up to and including %s, so the copy may have a gap "
                            "after it: copy more often than prune deletes\n", last->name);
    }
}

/* A folder with the segments of both sides of a recut run cannot be read. With --delete, the source's run replaces the other one. */
static bool report_conflict(const struct copy_sides *sides, const struct object *run)
{
    if (delete_others && copy_run_ends_earlier(sides, run))
        fprintf(stderr, "cairn-snapshot: the source lacks the end of %s, so it is not copied. Pull brings that end back\n", run->name);
    else if (!delete_others && copy_run_is_recut(sides, run))
        fprintf(stderr, "cairn-snapshot: the two sides have the log of %s in other pieces, so it is not copied. Its node has archived it "
                        "again, or a segment is truncated. Delete that run on the side that verify finds damaged or older\n", run->name);
    else
        return false;
    return true;
}

static void pass_over_conflicting_runs(struct remote *r, struct listing *from)
{
    for (size_t i = 0; i < r->earlier.count; i++) {
        struct object *o = &r->earlier.all[i];

        if (o->kind != KIND_RUN || !report_conflict(&r->sides, o))
            continue;
        listing_refuse_run(from, o);
        o->refused = true;
        r->conflicts++;
    }
}

/* Copies the objects of a listing of the source that name other objects, or those that do not. */
static enum err copy_part(struct remote *r, struct listing *from, const struct listing *to, bool naming, copy_object *copy)
{
    for (size_t i = 0; i < from->count; i++) {
        struct object *o = &from->all[i];

        if (names_others(o) != naming || o->refused)
            continue;
        if (!needs_copy(&r->sides, o)) {
            r->same++;
        } else if (is_truncated(to, o)) {
            pass_over(r, o, "is shorter in the source than its copy");
        } else {
            TRY(copy(r, o));
            r->copied++;
        }
    }
    return OK;
}

static enum err copy_all(struct remote *r, struct listing *from, const struct listing *to, copy_object *copy)
{
    char key_id[KEY_ID_CHARS + 1];

    TRY(mark_parse(repository_path(r->repository), repository_mark(r->repository), key_id));
    r->sides = (struct copy_sides){.from = from, .to = to, .runs = &r->earlier, .folder = r->repository};
    r->sides.opaque = key_id[0] != '\0' && repository_key(r->repository) == NULL;
    TRY(copy_fork_check(&r->sides, &r->here, &r->there));
    pass_over_conflicting_runs(r, from);
    for (size_t i = 0; i < from->count; i++)
        r->progress.total += needs_copy(&r->sides, &from->all[i]) ? from->all[i].bytes : 0;
    TRY(copy_part(r, from, to, false, copy));
    TRY(copy_part(r, &r->earlier, to, true, copy));
    warn_of_gaps(&r->sides);
    if (r->damaged > 0)
        return err_set(ERR_CORRUPT, "the source has %" PRIu64 " damaged files: run cairn-snapshot verify on it", r->damaged);
    if (r->conflicts > 0)
        return err_set(ERR_CORRUPT, "%" PRIu64 " parts of the archived log were not copied, for the reasons above", r->conflicts);
    return OK;
}

/* ---- Push ---- */

static enum err file_sum(const char *path, uint64_t *out)
{
    FILE *file = fopen(path, "re");
    uint8_t block[READ_BYTES];
    struct hash_run *sum;
    enum err e;

    if (file == NULL)
        return repository_failed(path);
    sum = hash_run_new();
    while (!feof(file) && !ferror(file))
        hash_run_add(sum, slice_of(block, fread(block, 1, sizeof block, file)));
    e = ferror(file) ? repository_failed(path) : OK;
    *out = hash_run_end(sum);
    hash_run_free(sum);
    (void)fclose(file);
    return e;
}

static enum err push_file(struct remote *r, struct object *o, const char *path)
{
    struct repository_file f;
    uint64_t sum = 0;

    check(repository_file_parse(o->name, &f));
    TRY(file_sum(path, &sum));
    if (sum == f.sum)
        return s3_put_path(r->s3, o->name, path);
    pass_over(r, o, "is damaged in the source");
    return OK;
}

static enum err push_one(struct remote *r, struct object *o)
{
    char path[VFS_PATH_MAX];

    TRY(bucket_lock_check(r->lock));
    vfs_path(path, repository_path(r->repository), o->name);
    TRY(check_text(r, o, path));
    if (o->refused)
        return OK;
    if (o->kind == KIND_RUN)
        return s3_put_bytes(r->s3, o->name, buf_slice(&o->text));
    return o->kind == KIND_FILE ? push_file(r, o, path) : s3_put_path(r->s3, o->name, path);
}

/*
 * Opaque manifests do not show which files are needed. But prune deletes no backup while a file that stays in use is missing. So files
 * are deleted only together with a backup.
 */
static bool may_delete_files(const struct remote *r)
{
    if (!r->sides.opaque || copy_has_surplus(&r->sides, KIND_MANIFEST) || !copy_has_surplus(&r->sides, KIND_FILE))
        return true;
    fprintf(stderr, "cairn-snapshot: warning: the source lacks files that the bucket has, although no backup was pruned. They stay in "
                    "the bucket until a backup is pruned. Run cairn-snapshot verify on the source\n");
    return false;
}

/* An object is deleted before those that it names, so an interruption leaves nothing incomplete. Old segments go before newer ones. */
static enum err delete_pruned(struct remote *r)
{
    enum err e = copy_check_losses(&r->sides, assume_pruned);

    if (e != OK)
        return err_context(e, "nothing was deleted");
    for (int kind = KIND_MANIFEST, last = may_delete_files(r) ? KIND_FILE : KIND_SEGMENT; kind >= last; kind--)
        for (size_t i = 0; i < r->there.count; i++) {
            const struct object *o = &r->there.all[i];

            if ((int)o->kind != kind || listing_find(&r->here, o) != NULL)
                continue;
            TRY(s3_delete(r->s3, o->name));
            r->deleted++;
        }
    return OK;
}

/* The repository now counts as old as the oldest backup of the listing. If this fails, check_may_delete is stricter. */
static void backdate(const struct remote *r, const struct listing *listing)
{
    char path[VFS_PATH_MAX];
    struct tm utc = {0};
    struct stat mark;
    size_t i = 0;

    while (i < listing->count && strptime(listing->all[i].name, "snapshots/%Y%m%d-%H%M%S", &utc) == NULL)
        i++;
    vfs_path(path, repository_path(r->repository), REPOSITORY_MARK);
    if (i < listing->count && stat(path, &mark) == 0 && timegm(&utc) <= mark.st_mtime)
        (void)utime(path, &(struct utimbuf){.actime = mark.st_atime, .modtime = timegm(&utc)});
}

/*
 * A backup job creates a new repository when its disk was replaced or is not mounted. The bucket then has the only copy of the backups
 * that are older than the repository. If the repository has one of those, it is a copy of the earlier one and takes over its age.
 */
static enum err check_may_delete(const struct remote *r)
{
    char path[VFS_PATH_MAX], created[MANIFEST_NAME_MAX];
    bool has_older = false;
    struct stat mark;

    vfs_path(path, repository_path(r->repository), REPOSITORY_MARK);
    TRY(folder_stat(path, &mark));
    manifest_name_of((msec_t)mark.st_mtim.tv_sec * 1000 + mark.st_mtim.tv_nsec / 1000000, created);
    for (size_t i = 0; i < r->there.count; i++) {
        const struct object *o = &r->there.all[i];

        if (o->kind != KIND_MANIFEST || strcmp(created, strchr(o->name, '/') + 1) <= 0)
            continue;
        has_older = true;
        if (listing_find(&r->here, o) != NULL) {
            backdate(r, &r->there);
            return OK;
        }
    }
    if (!has_older || !delete_others)
        return OK;
    return err_set(ERR_INVALID, "--delete would remove every backup in %s that was made before %s was created. Pull them first, or push "
                                "to another location. If they may go, give %s an earlier date with touch -d", repository_s3.url,
                   repository_path(r->repository), path);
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
    TRY(push_mark(r));
    TRY(list_here(r));
    TRY(check_may_delete(r));
    r->earlier = r->here;
    r->here = (struct listing){0};
    TRY(read_runs(r, &r->earlier, true));
    TRY(list_here(r));
    TRY(read_runs(r, &r->there, false));
    TRY(copy_all(r, &r->here, &r->there, push_one));
    return delete_others ? delete_pruned(r) : OK;
}

/* ---- Pull ---- */

static enum err pull_one(struct remote *r, struct object *o)
{
    struct repository_draft draft;
    struct repository_file f;
    uint64_t sum = 0;
    enum err e;

    TRY(repository_draft_begin(r->repository, &draft));
    if (o->kind == KIND_RUN)
        e = vfs_posix()->write_at(vfs_posix()->context, draft.fd, buf_slice(&o->text), 0);
    else
        e = s3_get(r->s3, o->name, draft.fd, &sum);
    if (e == OK && o->kind == KIND_FILE && repository_file_parse(o->name, &f) && f.sum != sum)
        pass_over(r, o, "is damaged in the object storage");
    if (e == OK)
        e = check_text(r, o, draft.path);
    if (e == OK && !o->refused)
        e = repository_draft_keep(r->repository, &draft, o->name);
    repository_draft_end(&draft);
    return e;
}

static enum err pull(struct remote *r)
{
    r->earlier = r->there;
    r->there = (struct listing){0};
    TRY(read_runs(r, &r->earlier, false));
    TRY(list_there(r));
    TRY(list_here(r));
    TRY(read_runs(r, &r->here, true));
    TRY(copy_all(r, &r->there, &r->here, pull_one));
    backdate(r, &r->earlier);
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
    e = copy == push ? bucket_lock_take(&repository_s3, false, &r.lock) : OK; /* prune would delete files whose manifest is yet to come */
    if (e == OK)
        e = list_there(&r);
    if (e == OK)
        e = open_here(&r, repository, use);
    progress_start(&r.progress);
    if (e == OK)
        e = copy(&r);
    seconds = progress_stop(&r.progress);
    if (e == OK)
        printf("%" PRIu64 " files copied (%s) in %.1f s, %" PRIu64 " were there already, %" PRIu64 " deleted\n", r.copied,
               progress_bytes(r.progress.done, size), seconds, r.same, r.deleted);
    listing_free(&r.here);
    listing_free(&r.there);
    listing_free(&r.earlier);
    repository_close(r.repository);
    bucket_lock_release(r.lock);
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

#define REMOTE_ROWS  \
    REPOSITORY_ROWS, \
    {"--rate", NULL, OPTION_BYTES, &rate_max, "BYTES", "limit the bytes copied per second, for example 20mb (default: no limit)"}

int part_push(int argc, char **argv)
{
    static const struct option_row rows[] = {
        REMOTE_ROWS,
        {"--delete", NULL, OPTION_FLAG, &delete_others, NULL, "also delete the objects of files that prune has deleted from REPOSITORY"},
        {"--assume-pruned", NULL, OPTION_FLAG, &assume_pruned, NULL,
         "with --delete: also the backups and old log that were deleted by hand or by an earlier version"},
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
