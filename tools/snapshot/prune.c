/*
 * prune.c - cairn-snapshot prune: which backups stay, and which files then have no use.
 *
 * Going back from the newest backup, a rule "N daily" keeps the newest one of each of the last N days that have any; so with the others.
 * A backup stays if a rule keeps it. Manifests go first, then files that none of the rest names.
 */
#include "tools/snapshot/parts.h"

#include "base/check.h"
#include "tools/snapshot/archived.h"
#include "tools/snapshot/progress.h"
#include "tools/snapshot/repository.h"
#include "tools/snapshot/uploads.h"

#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

enum { RULES = 6 };

static long keep[RULES];
static bool dry_run;

/* What the backups of one period have in common: by strftime. The first rule keeps each. */
static const char *const periods[RULES] = {"", "%Y-%m-%d %H", "%Y-%m-%d", "%G-%V", "%Y-%m", "%Y"};

struct prune {
    struct repository *repository;
    struct repository_names names;
    bool *stays;     /* by name */
    char (*used)[MANIFEST_ID_BYTES + 1]; /* ids of files that are named by what stays; sorted */
    size_t used_count, used_room;
    uint64_t files, bytes;
};

/* ---- Which ---- */

static bool same_period(int rule, msec_t a_ms, msec_t b_ms)
{
    time_t a = (time_t)(a_ms / 1000), b = (time_t)(b_ms / 1000);
    char first[32], second[32];
    struct tm utc;

    if (rule == 0)
        return false;
    gmtime_r(&a, &utc);
    strftime(first, sizeof first, periods[rule], &utc);
    gmtime_r(&b, &utc);
    strftime(second, sizeof second, periods[rule], &utc);
    return strcmp(first, second) == 0;
}

static void choose(struct prune *p, const msec_t *times)
{
    for (int rule = 0; rule < RULES; rule++) {
        long left = keep[rule];
        msec_t last = -1;

        for (size_t i = p->names.count; i-- > 0 && left > 0;) {
            if (last >= 0 && same_period(rule, times[i], last))
                continue;
            p->stays[i] = true;
            last = times[i];
            left--;
        }
    }
}

/* ---- Files ---- */

static void use_files(struct prune *p, const struct manifest *m)
{
    for (size_t i = 0; i < m->count; i++)
        for (size_t k = 0; k < m->nodes[i].count; k++) {
            if (p->used_count == p->used_room) {
                p->used_room = p->used_room == 0 ? 1024 : p->used_room * 2;
                p->used = realloc(p->used, p->used_room * sizeof *p->used);
                check(p->used != NULL);
            }
            memcpy(p->used[p->used_count++], m->nodes[i].files[k].id, sizeof *p->used);
        }
}

static int by_text(const void *a, const void *b)
{
    return strcmp(a, b);
}

static enum err sweep(struct prune *p)
{
    size_t count;
    const struct repository_file *files = repository_files(p->repository, &count);

    if (p->used_count > 0)
        qsort(p->used, p->used_count, sizeof *p->used, by_text);
    for (size_t i = 0; i < count; i++) {
        if (p->used_count > 0 && bsearch(files[i].id, p->used, p->used_count, sizeof *p->used, by_text) != NULL)
            continue;
        p->bytes += files[i].bytes;
        p->files++;
        if (!dry_run)
            TRY(repository_file_remove(p->repository, &files[i]));
    }
    return OK;
}

/* No restore begins before the oldest backup. */
static enum err sweep_log(struct prune *p, msec_t oldest_ms)
{
    struct archived_pruned log = {.dry_run = dry_run};

    TRY(archived_prune(p->repository, oldest_ms, &log));
    p->files += log.files;
    p->bytes += log.bytes;
    return OK;
}

/* ---- All of it ---- */

/* Nothing is deleted before every manifest was read: which files a damaged one needs is not known. */
static enum err read_times(struct prune *p, msec_t *times)
{
    for (size_t i = 0; i < p->names.count; i++) {
        struct manifest m;

        TRY(repository_load(p->repository, p->names.names[i], &m));
        times[i] = m.time_ms;
        manifest_free(&m);
    }
    return OK;
}

static enum err prune_all(struct prune *p)
{
    msec_t *times = calloc(p->names.count + 1, sizeof *times);
    msec_t oldest_ms = INT64_MAX;
    enum err e;

    p->stays = calloc(p->names.count + 1, sizeof *p->stays);
    check(times != NULL && p->stays != NULL);
    e = read_times(p, times);
    if (e == OK)
        choose(p, times);
    for (size_t i = 0; i < p->names.count; i++)
        if (p->stays[i] && times[i] < oldest_ms)
            oldest_ms = times[i];
    free(times);
    for (size_t i = 0; e == OK && i < p->names.count; i++) {
        struct manifest m;

        printf("%s %s\n", p->stays[i] ? "keep  " : dry_run ? "would delete" : "delete", p->names.names[i]);
        if (!p->stays[i]) {
            e = dry_run ? OK : repository_remove(p->repository, p->names.names[i]);
            continue;
        }
        e = repository_load(p->repository, p->names.names[i], &m);
        if (e == OK) {
            use_files(p, &m);
            manifest_free(&m);
        }
    }
    if (e == OK)
        e = sweep(p);
    return e == OK && p->names.count > 0 ? sweep_log(p, oldest_ms) : e;
}

static enum err prune(const char **words, size_t count)
{
    struct prune p = {.files = 0};
    char size[PROGRESS_TEXT_MAX];
    long rules = 0;
    enum err e;

    (void)count;
    for (int i = 0; i < RULES; i++)
        rules += keep[i];
    if (rules == 0)
        return err_set(ERR_INVALID, "say what to keep, as --keep-daily 7: without a rule everything would go");
    TRY(repository_open(words[0], REPOSITORY_DELETE, &p.repository));
    e = repository_names(p.repository, &p.names);
    if (e == OK)
        e = prune_all(&p);
    if (e == OK)
        printf("%s%" PRIu64 " files, %s\n", dry_run ? "would free " : "freed ", p.files, progress_bytes(p.bytes, size));
    if (e == OK)
        e = uploads_prune(p.repository, dry_run);
    repository_names_free(&p.names);
    free(p.stays);
    free(p.used);
    repository_close(p.repository);
    return e;
}

int part_prune(int argc, char **argv)
{
    static const struct option_row rows[] = {
        REPOSITORY_ROWS,
        {"--keep-last", NULL, OPTION_NUMBER, &keep[0], "N", "the newest N"},
        {"--keep-hourly", NULL, OPTION_NUMBER, &keep[1], "N", "the newest of each of the last N hours that have one"},
        {"--keep-daily", NULL, OPTION_NUMBER, &keep[2], "N", "the same by days"},
        {"--keep-weekly", NULL, OPTION_NUMBER, &keep[3], "N", "by weeks, from Monday"},
        {"--keep-monthly", NULL, OPTION_NUMBER, &keep[4], "N", "by months"},
        {"--keep-yearly", NULL, OPTION_NUMBER, &keep[5], "N", "by years"},
        {"--dry-run", NULL, OPTION_FLAG, &dry_run, NULL, "only say what would go"},
    };
    static const struct command_words c = {
        .usage = "prune --keep-... N [OPTIONS] REPOSITORY",
        .about = "Deletes the backups that no rule keeps, and the files and the archived log that no other backup needs.\n"
                 "Days are those of UTC.\n",
        .rows = rows, .count = sizeof rows / sizeof *rows, .least = 1, .most = 1};

    return part_run(&c, argc, argv, prune);
}
