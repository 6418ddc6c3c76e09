/*
 * look.c - cairn-snapshot show and verify: what a backup holds, and whether a repository is whole.
 */
#include "tools/snapshot/client/parts.h"

#include "base/alloc.h"
#include "base/timestamp.h"
#include "persistence/timeline/generations.h"
#include "persistence/timeline/ranges.h"
#include "persistence/timeline/verdict.h"
#include "tools/snapshot/backup/report.h"
#include "tools/snapshot/repository/file_check.h"
#include "tools/snapshot/repository/inner_sums.h"
#include "tools/snapshot/repository/repository.h"
#include "tools/snapshot/restore/drill.h"
#include "tools/snapshot/timeline/archived.h"
#include "tools/snapshot/timeline/lost_run.h"
#include "tools/snapshot/timeline/owner_choice.h"
#include "tools/snapshot/timeline/recent.h"

#include <inttypes.h>
#include <stdlib.h>

static const char *owner_name;

/* ---- show ---- */

static bool show_files;

static void manifest_print(const struct manifest *m)
{
    char time[PROGRESS_TEXT_MAX], size[PROGRESS_TEXT_MAX];

    printf("name:%s\ntime:%s UTC\ncluster:%s\nnodes:%zu\nfiles:%zu\nbytes:%" PRIu64 "\n", m->name, progress_time(m->time_ms, time),
           m->cluster ? "yes" : "no", m->count, manifest_files(m), manifest_bytes(m));
    for (size_t i = 0; i < m->count; i++) {
        const struct manifest_node *n = &m->nodes[i];
        uint64_t bytes = 0;

        for (size_t k = 0; k < n->count; k++)
            bytes += n->files[k].bytes;
        printf("node %zu:%s, %zu files, %s, position %" PRIu64 ", databases %" PRIu64 "%s%s\n", i + 1, n->address, n->count,
               progress_bytes(bytes, size), n->position, n->databases, m->cluster ? ", slots " : "",
               n->slots.size > 0 ? (const char *)n->slots.data : "");
        for (size_t k = 0; show_files && k < n->count; k++)
            printf("  %12" PRIu64 "  %s.%016" PRIx64 "  %s\n", n->files[k].bytes, n->files[k].id, n->files[k].sum, n->files[k].path);
    }
}

static enum err show(const char **words, size_t count)
{
    const struct plan_options o = {.name = count > 1 ? words[1] : "latest", .owner = owner_name, .is_inspection = true};
    struct repository *r;
    struct plan plan;
    enum err e;

    TRY(repository_open(words[0], REPOSITORY_READ, &r));
    e = plan_make(r, &o, &plan);
    if (e == OK) {
        manifest_print(plan.backup);
        plan_free(&plan);
    }
    repository_close(r);
    return e;
}

int part_show(int argc, char **argv)
{
    static const struct option_row rows[] = {
        {"--files", NULL, OPTION_FLAG, &show_files, NULL, "also list every file"},
        OWNER_ROW(&owner_name),
        REPOSITORY_ROWS,
    };
    static const struct command_words c = {
        .usage = "show [OPTIONS] REPOSITORY [NAME]", .about = "Describes one backup, by default the latest.\n",
        .rows = rows, .count = sizeof rows / sizeof *rows, .least = 1, .most = 2};

    return part_run(&c, argc, argv, show);
}

/* ---- verify ---- */

static struct link_options asked;
static bool report, restore;
static const char *until_text, *before_text;
static struct drill drill;

struct verify {
    struct repository *repository;
    struct catalog *catalog;
    size_t only; /* the owner that --owner names; CATALOG_NONE */
    struct progress progress;
    struct buf read; /* struct repository_file, sorted by id: the files of the first listing that have been read */
    bool vanished;   /* another one of them could not be found when its turn came */
    uint64_t findings;
    uint64_t failed_drills;
    uint64_t open_gaps; /* they last until now, and no backup has ended them */
};

static void found(struct verify *v, const char *what)
{
    v->findings++;
    fprintf(stderr, "cairn-snapshot verify: %s\n", what);
}

static void inner_paths_note(const struct verify *v, const struct manifest *m, const struct repository_file *files, const char **paths)
{
    for (const struct manifest_node *n = m->nodes; n < m->nodes + m->count; n++)
        for (const struct manifest_file *f = n->files; f < n->files + n->count; f++) {
            const struct repository_file *there = repository_find_listed(v->repository, f);

            if (there != NULL && inner_sums_exist(f->path))
                paths[there - files] = f->path;
        }
}

static int by_id(const void *a, const void *b)
{
    const struct repository_file *left = a, *right = b;

    return strcmp(left->id, right->id);
}

static bool was_read(const struct verify *v, const struct repository_file *f)
{
    const struct repository_file *known = v->read.size > 0 ? bsearch(f, v->read.data, v->read.size / sizeof *f, sizeof *f, by_id) : NULL;

    return known != NULL && known->sum == f->sum;
}

/* Every file that is there, whether a backup names it or not. Of a second listing, only those that have not been read yet. */
static void verify_files(struct verify *v, bool is_first_listing)
{
    const struct file_check reading = {.repository = v->repository, .progress = &v->progress};
    size_t count;
    const struct repository_file *files = repository_files(v->repository, &count);
    const char **inner_paths = xcalloc(count + 1, sizeof *inner_paths);

    for (size_t i = 0; i < v->catalog->backup_count; i++)
        if (v->catalog->backups[i].damage == NULL)
            inner_paths_note(v, &v->catalog->backups[i].manifest, files, inner_paths);
    for (size_t i = 0; i < count; i++) {
        enum err e = is_first_listing || !was_read(v, &files[i]) ? file_check(&reading, &files[i], inner_paths[i]) : OK;

        if (is_first_listing && e == ERR_NOT_FOUND && s3_is_url(repository_path(v->repository))) {
            v->vanished = true;
            continue;
        }
        if (is_first_listing)
            buf_append(&v->read, &files[i], sizeof files[i]);
        if (e != OK)
            found(v, err_text());
    }
    free(inner_paths);
}

/* Whether the archive of an owner has to reach the present. */
static bool is_judged(const struct catalog *c, size_t owner, size_t only)
{
    return c->owners[owner].newest != NULL && (only != CATALOG_NONE ? owner == only : c->owners[owner].origin != CATALOG_DISCARDED);
}

/* The nodes are asked at once, because every archive would seem overdue after the files have been read. */
static enum err verify_open(struct verify *v, const char *path)
{
    const struct running_access access = {.link = &asked, .logs_in = report || part_names_node(&asked), .accepts_backups = true};

    TRY(repository_open(path, REPOSITORY_READ, &v->repository));
    drill.repository = v->repository;
    TRY(recent_read_catalog(repository_stored(v->repository), (struct catalog_options){0}, &v->catalog));
    v->only = CATALOG_NONE;
    if (owner_name != NULL)
        TRY(owners_find(v->catalog, owner_name, &v->only));
    for (size_t i = 0; i < v->catalog->owner_count; i++)
        if (is_judged(v->catalog, i, v->only))
            running_ask(v->catalog, i, access);
    return OK;
}

static void verify_close(struct verify *v)
{
    catalog_free(v->catalog);
    repository_close(v->repository);
    v->catalog = NULL;
    v->repository = NULL;
}

/* A reader of a bucket has no lock, so prune may have run while the files were read. The rest is then checked against a new listing. */
static enum err follow_prune(struct verify *v, const char *path)
{
    struct stored_names names;
    bool pruned;

    if (!s3_is_url(path))
        return OK;
    TRY(stored_names(repository_stored(v->repository), &names));
    pruned = v->vanished || names.count < v->catalog->backup_count;
    for (size_t i = 0; i < v->catalog->backup_count && !pruned; i++)
        pruned = strcmp(names.names[i], v->catalog->backups[i].name) != 0;
    stored_names_free(&names);
    if (!pruned)
        return OK;
    verify_close(v);
    TRY(verify_open(v, path));
    verify_files(v, false);
    return OK;
}

static void verify_manifest(struct verify *v, const struct manifest *m)
{
    for (size_t i = 0; i < m->count; i++)
        for (size_t k = 0; k < m->nodes[i].count; k++) {
            const struct manifest_file *f = &m->nodes[i].files[k];
            struct repository_file there;

            if (repository_locate(v->repository, f, &there) && there.bytes == repository_file_bytes(v->repository, f->bytes))
                continue;
            (void)err_set(ERR_CORRUPT, "backup %s cannot be restored: its file %s (%s) is missing or has been replaced",
                          m->name, f->path, f->id);
            found(v, err_text());
        }
}

static void verify_contents(struct verify *v)
{
    const struct catalog *c = v->catalog;

    for (const struct catalog_backup *b = c->backups; b < c->backups + c->backup_count; b++) {
        if (b->damage != NULL) {
            (void)err_set(ERR_CORRUPT, "backup %s cannot be restored: %s", b->name, b->damage);
            found(v, err_text());
        } else {
            verify_manifest(v, &b->manifest);
        }
    }
    if (c->log_damage != NULL)
        found(v, c->log_damage);
    else if (lost_run_check(v->repository, c, CATALOG_NONE) != OK)
        found(v, err_text());
    for (size_t i = 0; i < c->run_count; i++)
        if (archived_verify(c, &c->runs[i], &v->progress) != OK)
            found(v, err_text());
}

static bool ends_with_gap(const struct ranges *r, const char *reason)
{
    return r->count > 0 && r->all[r->count - 1].gap != NULL && strcmp(r->all[r->count - 1].gap, reason) == 0;
}

static void verify_gaps(struct verify *v, size_t owner)
{
    const struct catalog_owner *o = &v->catalog->owners[owner];
    struct ranges ranges;
    bool is_open;

    ranges_find(v->catalog, owner, &ranges);
    is_open = ranges_check_present(v->catalog, owner) != OK;
    v->open_gaps += is_open;
    if (is_open && !ends_with_gap(&ranges, err_text()))
        printf("gap:owner %s, at present: %s\n", o->id, err_text());
    for (size_t i = 0; i < ranges.count; i++) {
        const struct range *r = &ranges.all[i];
        bool last = i + 1 == ranges.count;
        char from[PROGRESS_TEXT_MAX], to[PROGRESS_TEXT_MAX];

        if (r->gap == NULL || (last && !is_open))
            continue;
        printf("gap:owner %s, %s to %s UTC: %s\n", o->id, timestamp_format(r->from_ms, from), timestamp_format(r->to_ms, to), r->gap);
    }
    ranges_free(&ranges);
}

/* Without an archive, later writes are no gap. A newest backup that a restore would refuse is one. */
static void verify_region(struct verify *v, size_t owner)
{
    const struct catalog_owner *o = &v->catalog->owners[owner];
    struct judge *judge = judge_new(v->catalog, owner);
    struct lacks lacks;

    verdict_of_region(judge, o->newest->manifest.time_ms, &lacks);
    judge_free(judge);
    if (lacks.first == LACK_NONE)
        return;
    printf("gap:owner %s, backup %s: %s\n", o->id, o->newest->name, lacks.reason);
    v->open_gaps++;
}

/* Whether an owner without a backup has data that a restore would need, and may still be running. */
static bool needs_restores(const struct catalog *c, size_t owner)
{
    bool has_log = false;

    for (size_t i = 0; i < c->owner_count; i++)
        if (generations_outlives(c, owner, c->owners[i].seen_ms, c->owners[owner].seen_ms))
            return false;
    for (const struct catalog_run *r = c->runs; r < c->runs + c->run_count; r++)
        if (c->histories[r->history].owner == owner && r->noted) /* old runs do not name their cluster */
            has_log |= catalog_run_has_data(r);
    return has_log && c->owners[owner].wrote && c->owners[owner].origin != CATALOG_DISCARDED && !c->owners[owner].has_rejoined;
}

static void verify_without_backup(struct verify *v, size_t owner)
{
    const struct catalog *c = v->catalog;

    if (c->log_damage != NULL || !needs_restores(c, owner) || ranges_check_present(c, owner) == OK)
        return;
    printf("gap:owner %s: %s\n", c->owners[owner].id, err_text());
    v->open_gaps++;
}

static bool drill_passes(struct verify *v, const struct plan_options *o)
{
    if (drill_run(&drill, o) == OK)
        return true;
    v->failed_drills++;
    fprintf(stderr, "cairn-snapshot verify: %s\n", err_text());
    return false;
}

/* Without --until, the backup is restored as it is, and then as far as the archive reaches. */
static void verify_restore(struct verify *v, const char *name, size_t owner)
{
    const struct catalog *c = v->catalog;
    const struct catalog_owner *of = owner != CATALOG_NONE ? &c->owners[owner] : NULL;
    const struct catalog_backup *latest = of != NULL ? sources_backup_before(c, owner, &(struct until){.wanted = false}, 0) : NULL;
    struct plan_options o = {.name = name, .until = until_text, .owner = of != NULL ? of->id : owner_name, .is_inspection = true};

    if (latest != NULL && (latest->partial || latest->rival != CATALOG_NONE) && until_text == NULL) /* "latest" would ask for a choice */
        o.name = latest->name;
    if (!drill_passes(v, &o) || until_text != NULL || latest == NULL || owner_choice_is_leftover(c, owner))
        return;
    if (v->open_gaps == 0 && of->seen_ms > of->newest->manifest.time_ms) {
        o.until = "latest";
        (void)drill_passes(v, &o);
    }
}

/* The last line says "ok" only if the command succeeds, so the report is sent before it. */
static enum err verify_conclude(const struct verify *v)
{
    const char *status = "ok";
    enum err e = OK;

    if (v->findings > 0) {
        status = "damaged";
        e = err_set(ERR_CORRUPT, "the repository is damaged: take a new backup into a new repository");
    } else if (v->failed_drills > 0) {
        status = "not-restored";
        e = err_set(ERR_CORRUPT, "the test restore has failed for the reason above");
    } else if (v->open_gaps > 0) {
        status = "gap";
        e = err_set(ERR_NOT_FOUND, "the archive has a gap, so the latest writes cannot be restored: remove its cause and take a backup");
    } else if (report && (e = report_verified(v->catalog, &asked)) != OK) {
        status = "not-reported";
    }
    printf("status:%s\n", status);
    return e;
}

static enum err verify_all(struct verify *v, const char *name)
{
    const struct catalog *c = v->catalog;
    char size[PROGRESS_TEXT_MAX];
    const size_t only = v->only;
    double seconds;

    verify_contents(v);
    seconds = progress_stop(&v->progress);
    for (size_t i = 0; i < c->owner_count; i++) {
        if (!is_judged(c, i, only))
            continue;
        if (generations_check_undisputed(c, i) != OK) {
            printf("gap:owner %s: %s\n", c->owners[i].id, err_text());
            v->open_gaps++;
        }
        if (c->log_damage == NULL && catalog_archives(c, i))
            verify_gaps(v, i);
        else if (c->owners[i].newest != NULL)
            verify_region(v, i);
        if (restore && strcmp(name, "latest") == 0)
            verify_restore(v, name, i);
    }
    for (size_t i = 0; i < c->owner_count; i++)
        if (c->owners[i].newest == NULL && (only == CATALOG_NONE || i == only))
            verify_without_backup(v, i);
    if (restore && (strcmp(name, "latest") != 0 || c->backup_count == 0 || (only != CATALOG_NONE && c->owners[only].newest == NULL)))
        verify_restore(v, name, CATALOG_NONE);
    printf("backups:%zu\nread:%s in %.1f s\nfindings:%" PRIu64 "\n", c->backup_count, progress_bytes(v->progress.done, size), seconds,
           v->findings);
    return verify_conclude(v);
}

static enum err verify(const char **words, size_t count)
{
    struct verify v = {.progress.what = "reading"};
    enum err e;

    TRY(until_merge(&until_text, before_text));
    if (!restore && (count > 1 || until_text != NULL || drill.scratch != NULL))
        return err_set(ERR_INVALID, "a backup's name, --until, --before and --scratch need --restore");
    e = verify_open(&v, words[0]);
    if (e == OK) {
        progress_start(&v.progress);
        verify_files(&v, true);
        e = follow_prune(&v, words[0]);
    }
    if (e == OK)
        e = verify_all(&v, count > 1 ? words[1] : "latest");
    verify_close(&v);
    buf_free(&v.read);
    return e;
}

int part_verify(int argc, char **argv)
{
    static const struct option_row rows[] = {
        REPOSITORY_ROWS,
        {"--report", NULL, OPTION_FLAG, &report, NULL, "on success, report the backup to the node or its cluster, for metrics and alerts"},
        {"--restore", NULL, OPTION_FLAG, &restore, NULL, "test the restore: also restore NAME, start a server on it and read all its data"},
        {"--until", NULL, OPTION_TEXT, &until_text, "TIME",
         "with --restore: restore to this time (default: the backup itself, then latest)"},
        UNTIL_BEFORE_ROW(&before_text),
        {"--scratch", NULL, OPTION_TEXT, &drill.scratch, "DIR",
         "with --restore: the directory in which one node at a time is restored (default: TMPDIR)"},
        {"--server", NULL, OPTION_TEXT, &drill.program, "FILE",
         "with --restore: the cairn-server to start (default: the one next to this program)"},
        OWNER_ROW(&owner_name),
    };
    static const struct command_words c = {
        .usage = "verify [OPTIONS] REPOSITORY, or verify --restore [OPTIONS] REPOSITORY [NAME]",
        .about = "Verifies the checksum of every file in REPOSITORY, and checks that each backup has all the files that it needs.\n"
                 "Reports gaps in the archived log. Without a NAME, --restore tests the latest backup of each server or cluster.\n",
        .rows = rows, .count = sizeof rows / sizeof *rows, .link = &asked, .least = 1, .most = 2};

    return part_run(&c, argc, argv, verify);
}
