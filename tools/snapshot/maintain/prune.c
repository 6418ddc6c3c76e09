/*
 * prune.c - cairn-snapshot prune: which backups stay, and which files then have no use.
 *
 * Going back from the newest backup, a rule "N daily" keeps the newest one of each of the last N days that have any; so with the others.
 * A backup stays if a rule keeps it. The rules apply to each server or cluster separately, and to the backups of each single shard.
 *
 * Nothing is deleted unless the whole repository could be read, the backups that stay have all their files, and no intact backup would be
 * replaced by a damaged one. Manifests go first, then the files that none of the rest names, then the log.
 */
#include "tools/snapshot/client/parts.h"

#include "base/alloc.h"
#include "persistence/timeline/generations.h"
#include "persistence/timeline/sources.h"
#include "persistence/timeline/stale.h"
#include "persistence/timeline/standby_contact.h"
#include "tools/snapshot/maintain/prune_guard.h"
#include "tools/snapshot/maintain/prune_plan.h"
#include "tools/snapshot/repository/file_check.h"
#include "tools/snapshot/repository/inner_sums.h"
#include "tools/snapshot/repository/repository.h"
#include "tools/snapshot/repository/uploads.h"
#include "tools/snapshot/timeline/archived.h"
#include "tools/snapshot/timeline/originals.h"
#include "tools/snapshot/timeline/owner_names.h"

#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

enum { RULES = 6, LATE_ROUNDS = 10 };

static long keep[RULES];
static bool dry_run, delete_all, force;
static const char *owner_name;

/* What the backups of one period have in common: by strftime. The first rule keeps each. */
static const char *const periods[RULES] = {"", "%Y-%m-%d %H", "%Y-%m-%d", "%G-%V", "%Y-%m", "%Y"};

struct prune {
    struct repository *repository;
    struct catalog *catalog;
    size_t only; /* an owner; CATALOG_NONE: all */
    bool *stays; /* by backup */
    const char **remarks; /* by backup: why it stays although no rule keeps it; NULL: there is nothing to say */
    bool *chosen, *needs_base; /* as in struct archived_pruned */
    char (*used)[MANIFEST_ID_BYTES + 1]; /* ids of files that are named by what stays; sorted */
    size_t used_count, used_room;
    struct pruned record;
    struct prune_plan plan; /* of an interrupted --all with the same name */
    uint64_t files, bytes;
};

static bool is_resumed(const struct prune *p)
{
    return p->plan.text.size > 0;
}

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

static void choose_in_series(struct prune *p, size_t newest)
{
    const struct catalog_backup *backups = p->catalog->backups;

    for (int rule = 0; rule < RULES; rule++) {
        long left = keep[rule];
        msec_t last = -1;

        for (size_t i = newest + 1; i-- > 0 && left > 0;) {
            if (!catalog_same_series(p->catalog, &backups[i], &backups[newest]) ||
                (last >= 0 && same_period(rule, backups[i].manifest.time_ms, last)))
                continue;
            p->stays[i] = true;
            last = backups[i].manifest.time_ms;
            left--;
        }
    }
}

static bool gains_slots_after(const struct catalog_run *r, msec_t time_ms)
{
    for (size_t i = r->notes.changes.count; i-- > 0 && r->notes.changes.all[i].time_ms >= time_ms;)
        if (r->notes.changes.all[i].state != ARCHIVE_SLOT_NONE)
            return true;
    return false;
}

static bool was_archiving_at(const struct catalog_run *r, const struct catalog_backup *b)
{
    return !r->notes.stepped_down && r->run.reached_ms + (msec_t)r->notes.interval_s * 1000 * LATE_ROUNDS >= b->manifest.time_ms;
}

/* A promoted region may lack writes of the last backup before its promotion. */
static bool takes_over_after(const struct catalog_run *r, const struct catalog_backup *b)
{
    return r->notes.generation.number > b->settings.generation.number && r->notes.group[0] != '\0';
}

/* The backup is of a master that went on after this one had taken over. Outside a cluster, that makes them two owners. */
static bool has_branched_before(const struct catalog *c, const struct catalog_run *r, const struct catalog_backup *b)
{
    const struct catalog_owner *o = &c->owners[c->histories[r->history].owner];
    lsn_t end;

    if (o != &c->owners[b->owner] && (o->origin != CATALOG_SPLIT || o->newest != NULL))
        return false;
    for (size_t node = 0; node < b->manifest.count && was_archiving_at(r, b); node++)
        if (catalog_descends(c, r->history, b->histories[node], &end) && end < b->manifest.nodes[node].position)
            return true;
    return false;
}

/* The archiver may not have noticed that its node stepped down before that began another history. */
static bool is_last_of_node(const struct catalog *c, const struct catalog_run *r)
{
    for (const struct catalog_run *other = c->runs; other != c->runs + c->run_count; other++)
        if (other->run.reached_ms > r->run.reached_ms && strcmp(other->notes.node, r->notes.node) == 0)
            return false;
    return true;
}

/* A master without slots that was still archiving around the time of a backup. */
static bool may_gain_slots(const struct catalog_run *r, const struct catalog_backup *b)
{
    uint8_t states[SLOTS] = {ARCHIVE_SLOT_NONE};

    if (!b->manifest.cluster || !r->noted || !was_archiving_at(r, b))
        return false;
    for (size_t i = 0; i < r->notes.changes.count; i++)
        archive_change_apply(&r->notes.changes.all[i], states);
    return memchr(states, ARCHIVE_SLOT_OWNED, sizeof states) == NULL;
}

/* A master that had no slots at the time of a backup is not in it. If it gets some later, its log continues an earlier backup. */
static void keep_base(struct prune *p, size_t kept, size_t history)
{
    size_t base = CATALOG_NONE;

    for (size_t i = 0; i <= kept; i++)
        if (catalog_base_in(p->catalog, history, &p->catalog->backups[i]) != NULL && (base == CATALOG_NONE || !p->stays[base]))
            base = i;
    if (base != CATALOG_NONE)
        p->stays[base] = p->needs_base[catalog_root(p->catalog, history)] = true;
}

static bool needs_earlier_backup(const struct catalog *c, const struct catalog_run *r, const struct catalog_backup *b)
{
    if (catalog_base_in(c, r->history, b) != NULL)
        return false;
    if (has_branched_before(c, r, b))
        return true;
    return c->histories[r->history].owner == b->owner &&
           (takes_over_after(r, b) || gains_slots_after(r, b->manifest.time_ms) || (may_gain_slots(r, b) && is_last_of_node(c, r)));
}

/* The backup of a replaced master is no base for its successor's earlier moments. */
static void keep_base_of_successor(struct prune *p, const struct catalog_backup *kept)
{
    const struct catalog *c = p->catalog;
    const size_t owner = kept->replaced_ms != 0 ? kept->owner : kept->rival;
    const struct until began = until_time(stale_replaced_ms(c, kept));
    const struct catalog_backup *base;

    if (began.time_ms == 0 || kept->superseded || (owner != kept->owner && c->owners[owner].newest != NULL))
        return;
    base = sources_backup_before(c, owner, &began, 0);
    for (size_t node = 0; base != NULL && node < base->manifest.count; node++)
        p->stays[base - c->backups] = p->needs_base[catalog_root(c, base->histories[node])] = true;
}

/* In ascending order, so that a backup which stays only as a base keeps no other. */
static void keep_bases(struct prune *p)
{
    const struct catalog *c = p->catalog;

    for (size_t i = 0; i < c->backup_count; i++) {
        const struct catalog_backup *b = &c->backups[i];

        if (p->stays[i])
            keep_base_of_successor(p, b);
        for (const struct catalog_run *r = c->runs; p->stays[i] && !b->partial && !b->superseded && r != c->runs + c->run_count; r++)
            if (needs_earlier_backup(c, r, b))
                keep_base(p, i, r->history);
    }
}

/* The next backup of the same series; NULL: there is none. */
static const struct catalog_backup *next_in_series(const struct catalog *c, const struct catalog_backup *b)
{
    for (const struct catalog_backup *later = b + 1; later < c->backups + c->backup_count; later++)
        if (catalog_same_series(c, b, later))
            return later;
    return NULL;
}

/* If the later backups are of a copy, this is the newest one of its original. */
static bool may_be_last_of_original(const struct catalog *c, const struct catalog_backup *b)
{
    const struct catalog_backup *next = next_in_series(c, b);

    return next != NULL && !b->superseded && originals_may_be_copy(c, b, next);
}

static void keep_besides(struct prune *p, const struct catalog_backup *b, const char *remark)
{
    const size_t i = (size_t)(b - p->catalog->backups);

    if (!p->stays[i])
        p->remarks[i] = remark;
    p->stays[i] = true;
}

static void keep_originals(struct prune *p)
{
    for (size_t i = 0; i < p->catalog->backup_count; i++)
        if (!p->stays[i] && may_be_last_of_original(p->catalog, &p->catalog->backups[i]))
            keep_besides(p, &p->catalog->backups[i], " (the last before a reboot or move, because later ones may be of a copy)");
}

/* A standby that has fallen silent may have been promoted. The region that a promotion has replaced is silent from the start. */
static void keep_last_in_contact(struct prune *p, size_t owner)
{
    const struct catalog *c = p->catalog;
    const struct catalog_backup *newest = c->owners[owner].newest, *last = NULL;
    struct standby_contact contact;

    standby_contact_find(c, owner, generations_newest(c, owner), &contact);
    standby_contact_fini(&contact);
    if (newest == NULL || contact.until_ms >= newest->manifest.time_ms || contact.until_ms <= contact.replacement_ms)
        return;
    for (const struct catalog_backup *b = c->backups; b != newest && b->manifest.time_ms <= contact.until_ms; b++)
        if (catalog_same_series(c, b, newest))
            last = b;
    if (last != NULL)
        keep_besides(p, last, " (the last before the standby fell silent, because later ones may be of a replaced region)");
}

static void choose(struct prune *p)
{
    const struct catalog *c = p->catalog;

    for (size_t i = 0; i < c->backup_count; i++)
        if (is_resumed(p))
            p->stays[i] = !prune_plan_has_backup(&p->plan, c->backups[i].name);
        else if (p->only != CATALOG_NONE && c->backups[i].owner != p->only)
            p->stays[i] = true;
        else if (next_in_series(c, &c->backups[i]) == NULL)
            choose_in_series(p, i);
}

/* ---- Files ---- */

/* An older backup may be the only whole one if a newer one lacks a file. */
static enum err use_files(struct prune *p, const struct manifest *m)
{
    for (size_t i = 0; i < m->count; i++)
        for (size_t k = 0; k < m->nodes[i].count; k++) {
            const struct manifest_file *f = &m->nodes[i].files[k];
            const struct repository_file *there = repository_find_listed(p->repository, f);

            if (there == NULL || there->bytes != repository_file_bytes(p->repository, f->bytes))
                return err_set(ERR_CORRUPT, "backup %s lacks its file %s", m->name, f->path);
            ALLOC_GROW(p->used, p->used_count, p->used_room, 1024);
            memcpy(p->used[p->used_count++], f->id, sizeof *p->used);
        }
    return OK;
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

static enum err sweep_log(struct prune *p)
{
    struct archived_pruned log = {.stays = p->stays, .chosen = p->chosen, .needs_base = p->needs_base, .only = p->only, .all = delete_all,
                                  .dry_run = dry_run, .record = &p->record};
    char run[ARCHIVE_NAME_BYTES + 1];

    log.repository = p->repository;
    if (!is_resumed(p))
        TRY(archived_prune(p->catalog, &log));
    for (struct slice rest = buf_slice(&p->plan.text); prune_plan_next_run(&rest, run);)
        TRY(archived_remove(p->catalog, run, &log));
    p->files += log.files;
    p->bytes += log.bytes;
    return OK;
}

/* ---- The backups that replace the deleted ones ---- */

/* Counts a backup for each of its files that all `earlier` backups had too. `counts` is indexed like repository_files. */
static void count_files(const struct prune *p, const struct manifest *m, size_t earlier, size_t *counts)
{
    const struct repository_file *files = repository_files(p->repository, &(size_t){0});

    for (const struct manifest_node *n = m->nodes; n < m->nodes + m->count; n++)
        for (const struct manifest_file *f = n->files; f < n->files + n->count; f++) {
            const struct repository_file *there = repository_find_listed(p->repository, f);

            if (there != NULL && counts[there - files] == earlier)
                counts[there - files]++;
        }
}

/* Reads the files of a backup that are in fewer than `replaced` of the backups that it replaces. */
static enum err check_own_files(const struct file_check *reading, const struct manifest *m, size_t replaced, const size_t *counts)
{
    const struct repository_file *files = repository_files(reading->repository, &(size_t){0});

    for (const struct manifest_node *n = m->nodes; n < m->nodes + m->count; n++)
        for (const struct manifest_file *f = n->files; f < n->files + n->count; f++) {
            const struct repository_file *there = repository_find_listed(reading->repository, f); /* use_files has found it */

            if (counts[there - files] < replaced)
                TRY(file_check(reading, there, inner_sums_exist(f->path) ? f->path : NULL));
        }
    return OK;
}

/*
 * A chosen backup replaces those of its series since the previous chosen one. If any of them is intact, it must be intact too. A file that
 * all of them share with it cannot make a difference and is not read, so a regular prune reads about as much as a backup copies.
 */
static enum err check_replacement(const struct prune *p, size_t chosen, const struct file_check *reading)
{
    const struct catalog_backup *backups = p->catalog->backups;
    size_t files, replaced = 0, *counts;
    enum err e;

    (void)repository_files(p->repository, &files);
    counts = xcalloc(files + 1, sizeof *counts);
    for (size_t i = chosen; i-- > 0;) {
        if (!catalog_same_series(p->catalog, &backups[i], &backups[chosen]))
            continue;
        if (p->chosen[i])
            break;
        count_files(p, &backups[i].manifest, replaced++, counts);
    }
    e = check_own_files(reading, &backups[chosen].manifest, replaced, counts);
    free(counts);
    return e == OK ? OK : err_context(e, "backup %s cannot replace older ones", backups[chosen].name);
}

static enum err check_replacements(const struct prune *p)
{
    struct progress progress = {.what = "reading"};
    const struct file_check reading = {.repository = p->repository, .progress = &progress};
    enum err e = OK;

    progress_start(&progress);
    for (size_t i = 0; i < p->catalog->backup_count && e == OK; i++)
        if (p->chosen[i])
            e = check_replacement(p, i, &reading);
    (void)progress_stop(&progress);
    return e;
}

/* ---- All of it ---- */

/* A backup that the listing has missed would lose its files, so a second listing must agree with the first. */
static enum err listing_confirm(const struct prune *p)
{
    struct stored_names again;
    bool same;

    TRY(stored_names(repository_stored(p->repository), &again));
    same = again.count == p->catalog->backup_count;
    for (size_t i = 0; i < again.count && same; i++)
        same = strcmp(again.names[i], p->catalog->backups[i].name) == 0;
    stored_names_free(&again);
    return same ? OK : err_set(ERR_BUSY, "two listings of the backups differ");
}

static enum err decide(struct prune *p)
{
    const struct catalog *c = p->catalog;
    size_t files;

    TRY(catalog_check_whole(c));
    TRY(listing_confirm(p));
    (void)repository_files(p->repository, &files);
    if (c->backup_count == 0 && files > 0 && !prune_plan_keeps_no_backup(&p->plan))
        return err_set(ERR_NOT_FOUND, "the repository has files but lists no backup: take a backup first");
    choose(p);
    memcpy(p->chosen, p->stays, c->backup_count * sizeof *p->chosen);
    if (!delete_all)
        keep_bases(p);
    if (!delete_all && !force)
        keep_originals(p);
    for (size_t owner = 0; owner < c->owner_count && !delete_all && !force; owner++)
        keep_last_in_contact(p, owner);
    for (size_t i = 0; i < c->backup_count; i++)
        if (p->stays[i])
            TRY(use_files(p, &c->backups[i].manifest));
    return check_replacements(p);
}

/* Only a folder can be pushed, so a bucket needs no record. */
static enum err record_backups(struct prune *p)
{
    const char *folder = repository_path(p->repository);
    char name[VFS_PATH_MAX];

    TRY(pruned_load(dry_run || s3_is_url(folder) ? NULL : folder, &p->record));
    for (size_t i = 0; i < p->catalog->backup_count; i++) {
        vfs_path(name, "snapshots", p->catalog->backups[i].name);
        if (p->stays[i]) /* it may have been pruned before, and pulled back */
            pruned_remove(&p->record, name);
        else
            pruned_add(&p->record, name);
    }
    return pruned_save_if_room(&p->record);
}

/* --all also deletes the log, so a copy matters even if it has no backup yet. */
static const struct until *pruned_until(void)
{
    static const struct until backups = {.wanted = false}, everything = {.wanted = true, .time_ms = INT64_MAX};

    return delete_all ? &everything : &backups;
}

static enum err choose_owner(struct prune *p)
{
    const struct catalog *c = p->catalog;
    char text[OWNERS_TEXT_MAX];
    enum err e;

    if (delete_all)
        TRY(prune_plan_read(c, owner_name, &p->plan));
    if (is_resumed(p)) {
        printf("continuing the interrupted deletion of %s\n", owner_name);
        return OK;
    }
    if (owner_name != NULL)
        TRY(owners_find(c, owner_name, &p->only));
    if (p->plan.exists && !force)
        return err_set(ERR_INVALID,
                       "a deletion of the owner %.100s was interrupted on a full disk, so that name may have passed to another owner. It "
                       "now means %s. Nothing was deleted: add --force to delete this one",
                       owner_name, owners_describe(c, p->only, text));
    if (delete_all && !force)
        TRY(prune_guard_check(c, p->only, owner_name));
    e = originals_check(c, p->only, pruned_until());
    return e == OK ? OK : err_context(e, "nothing was deleted");
}

static enum err begin_deletion(const struct prune *p)
{
    const enum err e = is_resumed(p) ? OK : prune_guard_begin(p->catalog, p->only, owner_name);

    if (e == OK || (force && e == ERR_NO_SPACE))
        return OK;
    return err_context(e, "nothing was deleted, because the deletion cannot be recorded%s",
                       e == ERR_NO_SPACE ? " (free some space, or add --force)" : "");
}

static enum err prune_all(struct prune *p)
{
    const struct catalog *c = p->catalog;
    enum err e;

    TRY(choose_owner(p));
    p->stays = xcalloc(c->backup_count + 1, sizeof *p->stays);
    p->remarks = xcalloc(c->backup_count + 1, sizeof *p->remarks);
    p->chosen = xcalloc(c->backup_count + 1, sizeof *p->chosen);
    p->needs_base = xcalloc(c->history_count + 1, sizeof *p->needs_base);
    e = decide(p);
    if (e != OK)
        return err_context(e, "nothing was deleted (cairn-snapshot verify shows the details)");
    TRY(record_backups(p));
    if (delete_all && !dry_run)
        TRY(begin_deletion(p));
    for (size_t i = 0; i < c->backup_count; i++) {
        printf("%s %s of %s%s\n", p->stays[i] ? "keep  " : dry_run ? "would delete" : "delete", c->backups[i].name,
               c->owners[c->backups[i].owner].id,
               p->remarks[i] != NULL ? p->remarks[i] : "");
        if (!p->stays[i] && !dry_run)
            TRY(repository_remove(p->repository, c->backups[i].name));
    }
    TRY(sweep(p));
    TRY(sweep_log(p));
    if (delete_all && !dry_run)
        TRY(is_resumed(p) ? prune_plan_remove(c, owner_name) : prune_guard_finish(c, p->only, owner_name));
    return pruned_save(&p->record);
}

static enum err prune(const char **words, size_t count)
{
    struct prune p = {.only = CATALOG_NONE};
    char size[PROGRESS_TEXT_MAX];
    bool rules = false;
    enum err e;

    (void)count;
    for (int i = 0; i < RULES; i++)
        rules |= keep[i] > 0;
    if (delete_all && (rules || owner_name == NULL))
        return err_set(ERR_INVALID, "--all deletes everything of one server or cluster: name it with --owner, and give no rule");
    if (!rules && !delete_all)
        return err_set(ERR_INVALID, "specify what to keep, for example --keep-daily 7: without a rule all backups would be deleted");
    TRY(repository_open(words[0], REPOSITORY_DELETE, &p.repository));
    e = originals_read_catalog(repository_stored(p.repository), (struct catalog_options){0}, pruned_until(), &p.catalog);
    if (e == OK)
        e = prune_all(&p);
    if (e == OK)
        printf("%s%" PRIu64 " files, %s\n", dry_run ? "would free " : "freed ", p.files, progress_bytes(p.bytes, size));
    if (e == OK)
        e = uploads_prune(p.repository, dry_run);
    catalog_free(p.catalog);
    pruned_fini(&p.record);
    buf_free(&p.plan.text);
    free(p.stays);
    free(p.remarks);
    free(p.chosen);
    free(p.needs_base);
    free(p.used);
    repository_close(p.repository);
    return e;
}

int part_prune(int argc, char **argv)
{
    static const struct option_row rows[] = {
        REPOSITORY_ROWS,
        {"--keep-last", NULL, OPTION_NUMBER, &keep[0], "N", "keep the newest N backups"},
        {"--keep-hourly", NULL, OPTION_NUMBER, &keep[1], "N", "keep the newest backup of each of the last N hours that have one"},
        {"--keep-daily", NULL, OPTION_NUMBER, &keep[2], "N", "the same for days"},
        {"--keep-weekly", NULL, OPTION_NUMBER, &keep[3], "N", "the same for weeks, which begin on Monday"},
        {"--keep-monthly", NULL, OPTION_NUMBER, &keep[4], "N", "the same for months"},
        {"--keep-yearly", NULL, OPTION_NUMBER, &keep[5], "N", "the same for years"},
        OWNER_ROW(&owner_name),
        {"--all", NULL, OPTION_FLAG, &delete_all, NULL, "with --owner: delete all its backups and its archived log"},
        {"--force", NULL, OPTION_FLAG, &force, NULL, "also delete backups that may be of another owner, or that a successor still needs"},
        {"--dry-run", NULL, OPTION_FLAG, &dry_run, NULL, "print what would be deleted, but delete nothing"},
    };
    static const struct command_words c = {
        .usage = "prune --keep-... N [OPTIONS] REPOSITORY",
        .about = "Deletes the backups that no rule keeps, and the files and the archived log that no other backup needs.\n"
                 "The rules apply to each server or cluster separately. Days are counted in UTC.\n",
        .rows = rows, .count = sizeof rows / sizeof *rows, .least = 1, .most = 1};

    return part_run(&c, argc, argv, prune);
}
