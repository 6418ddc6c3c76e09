/*
 * catalog_read.c - reads the manifests, the runs and the history files, and joins the histories into one tree.
 */
#include "persistence/timeline/catalog.h"

#include "base/alloc.h"
#include "engine/set/slot/cause.h"
#include "persistence/frame.h"
#include "persistence/segment_dir.h"
#include "persistence/timeline/generations.h"
#include "persistence/timeline/inherited.h"
#include "persistence/timeline/owners.h"
#include "persistence/timeline/peers.h"
#include "persistence/timeline/removed.h"
#include "persistence/timeline/stale.h"
#include "persistence/timeline/standby_contact.h"
#include "persistence/timeline/unarchived.h"
#include "persistence/wal_reader.h"

#include <inttypes.h>
#include <search.h>
#include <stdlib.h>

/* ---- The tree of histories ---- */

/*
 * A replica notes a new history at the position where it heard of it, which may be before the real fork, and it may skip a history. So the
 * latest position wins, and of equal ones the word of the history's own master.
 */
static size_t histories_add(struct catalog *c, const struct history *h, bool of_master)
{
    size_t own = catalog_history_add(c, h->replid), child = own;

    for (uint32_t i = 0; i < h->ancestors_count; i++) {
        size_t parent = catalog_history_add(c, h->ancestors[i].replid);
        struct catalog_history *known = &c->histories[child];
        lsn_t fork = h->ancestors[i].end, end;

        if ((known->parent == CATALOG_NONE || fork > known->fork || (fork == known->fork && of_master && i == 0)) &&
            !catalog_descends(c, parent, child, &end)) {
            known->parent = parent;
            known->fork = fork;
        }
        child = parent;
    }
    c->histories[child].ends_list |= h->ancestors_count == HISTORY_ANCESTORS_MAX;
    return own;
}

static void history_seen(struct catalog_history *h, msec_t first_ms, msec_t last_ms)
{
    if (h->started_ms == 0 || first_ms < h->started_ms)
        h->started_ms = first_ms;
    if (last_ms > h->seen_ms)
        h->seen_ms = last_ms;
}

/* ---- Backups ---- */

static enum err history_of_node(struct stored r, const struct manifest_node *n, struct history *out)
{
    struct buf text = {0};
    enum err e = stored_read_small(r, n, "log/" HISTORY_FILE, &text);

    if (e == OK)
        e = history_parse(buf_slice(&text), out);
    buf_free(&text);
    return e;
}

static bool is_partial(const struct manifest *m)
{
    bool owned[SLOTS];

    if (!m->cluster || m->count > 1)
        return false;
    manifest_slots(&m->nodes[0], owned);
    return memchr(owned, false, sizeof owned) != NULL;
}

/* Backups of early versions have no settings. */
static enum err settings_read(const struct catalog *c, struct catalog_backup *b)
{
    struct buf text = {};
    const enum err e = stored_read_small(c->stored, &b->manifest.nodes[0], SETTINGS_PATH, &text);

    if (e == OK) {
        b->settings = settings_parse(buf_slice(&text));
        standby_nodes_parse_settings(&b->standby, buf_slice(&text));
    }
    buf_free(&text);
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err backup_read(struct catalog *c, struct catalog_backup *b)
{
    const struct manifest *m = &b->manifest;

    TRY(stored_load(c->stored, b->name, &b->manifest));
    TRY(settings_read(c, b));
    b->partial = is_partial(m);
    b->histories = xcalloc(m->count, sizeof *b->histories);
    for (size_t i = 0; i < m->count; i++) {
        struct history h = {.ancestors_count = 0};

        TRY(history_of_node(c->stored, &m->nodes[i], &h));
        b->histories[i] = histories_add(c, &h, false);
    }
    for (size_t i = 0; i < m->count; i++) {
        struct catalog_history *h = &c->histories[b->histories[i]];

        history_seen(h, m->time_ms, m->time_ms);
        generations_note(h, b->settings.generation);
        if (b->settings.group_id[0] != '\0')
            h->group_id = b->settings.group_id;
        if (m->nodes[i].position > h->backed_up)
            h->backed_up = m->nodes[i].position;
    }
    return OK;
}

static char *error_copy(void)
{
    return xstrdup(err_text());
}

/* The settings stay, because stale_find may read them. */
static void files_forget(struct manifest_node *n)
{
    struct manifest_file *all = n->files;
    const size_t count = n->count;

    n->files = NULL;
    n->count = 0;
    for (size_t i = 0; i < count; i++)
        if (strcmp(all[i].path, SETTINGS_PATH) == 0)
            *manifest_add_file(n) = all[i];
    free(all);
}

static enum err backups_read(struct catalog *c)
{
    struct stored_names names;
    size_t skipped = 0;

    TRY(stored_names(c->stored, &names));
    c->backups = xcalloc(names.count + 1, sizeof *c->backups);
    if (c->options.backups_max != 0 && names.count > c->options.backups_max)
        skipped = names.count - c->options.backups_max;
    for (; skipped + c->backup_count < names.count; c->backup_count++) {
        struct catalog_backup *b = &c->backups[c->backup_count];

        memcpy(b->name, names.names[skipped + c->backup_count], sizeof b->name);
        b->owner = CATALOG_NONE;
        if (backup_read(c, b) != OK)
            b->damage = error_copy();
        for (size_t i = 0; c->options.outline && i < b->manifest.count; i++)
            files_forget(&b->manifest.nodes[i]);
    }
    stored_names_free(&names);
    return OK;
}

/* ---- Runs ---- */

/* The loss of this record matters only for some moments, so the run stays usable. A master may also have stopped before it wrote one. */
static void standby_read(const struct catalog *c, struct catalog_run *r, const struct history *h)
{
    if (r->notes.generation.number == 0)
        return;
    if (standby_record_load(c->vfs, c->log_dir, &r->run, &r->standby) != OK)
        r->standby_damage = error_copy();
    r->lost_standby = r->standby_damage != NULL || (!standby_record_exists(&r->standby) && strcmp(h->boot, ARCHIVE_BOOT_RECORDED) == 0);
    if (r->notes.generation.confirmed_ms == 0 && (r->standby.is_unconfirmed || r->lost_standby))
        r->notes.generation.confirmed_ms = ARCHIVE_CONFIRMED_NEVER;
}

static enum err run_read(struct catalog *c, struct catalog_run *r)
{
    char path[VFS_PATH_MAX];
    struct catalog_history *own;
    struct segment_dir segments;
    struct history h;
    enum err e;

    archive_path(&r->run, c->log_dir, path);
    if (history_load(c->vfs, path, &h) != OK)
        return err_set(ERR_CORRUPT, "%s/" HISTORY_FILE " is damaged, missing or cannot be read", path);
    TRY(segment_dir_read(c->vfs, path, ARCHIVE_GENERATION, false, &segments));
    r->first = segments.count > 0 && segments.first[0] < r->run.reached ? segments.first[0] : r->run.reached;
    segment_dir_free(&segments);
    e = archive_notes_load(c->vfs, c->log_dir, &r->run, &r->notes);
    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    r->noted = e == OK;
    r->lost_notes = !r->noted && (strcmp(h.boot, ARCHIVE_BOOT_NOTED) == 0 || strcmp(h.boot, ARCHIVE_BOOT_RECORDED) == 0);
    standby_read(c, r, &h);
    r->history = histories_add(c, &h, true);
    own = &c->histories[r->history];
    history_seen(own, r->noted ? r->notes.started_ms : r->run.reached_ms, r->run.reached_ms);
    generations_note(own, r->notes.generation);
    if (r->notes.group[0] != '\0')
        own->group_id = r->notes.group;
    if (own->last_run == NULL || r->run.reached_ms >= own->last_run->run.reached_ms)
        own->last_run = r;
    return OK;
}

/* Whether this run has the ancestor's log up to its end, and its master has then become a replica. */
static bool has_handed_over(const struct catalog *c, const struct archive_run *run, const struct history_ancestor *ancestor)
{
    struct archive_notes notes = {0};
    const bool has = strcmp(run->replid, ancestor->replid) == 0 && run->reached >= ancestor->end &&
                     archive_notes_load(c->vfs, c->log_dir, run, &notes) == OK && notes.stepped_down;

    archive_notes_free(&notes);
    return has;
}

/*
 * A run that has not advanced is still in its first round. It counts only if its master has stopped cleanly before it committed anything,
 * and its predecessor has archived all the rest. That happens when the nodes of a synchronous shard stop together.
 */
static bool run_counts(const struct catalog *c, const struct archive_run *runs, size_t count, const struct archive_run *run)
{
    char path[VFS_PATH_MAX];
    struct history h;
    bool has_stopped;

    if (run->reached != run->begun || run->reached_ms != run->begun_ms)
        return true;
    archive_path(run, c->log_dir, path);
    if (archive_has_stopped(c->vfs, c->log_dir, run, &has_stopped) != OK || !has_stopped || history_load(c->vfs, path, &h) != OK)
        return false;
    for (size_t i = 0; i < count && h.ancestors_count > 0; i++)
        if (has_handed_over(c, &runs[i], &h.ancestors[0]))
            return true;
    return false;
}

static void runs_read(struct catalog *c)
{
    struct archive_run *runs;
    size_t count;

    if (archive_runs(c->vfs, c->log_dir, &runs, &count) != OK) {
        c->log_damage = error_copy();
        return;
    }
    c->runs = xcalloc(count + 1, sizeof *c->runs);
    for (size_t i = 0; i < count; i++) {
        if (!run_counts(c, runs, count, &runs[i]))
            continue;
        c->runs[c->run_count].run = runs[i];
        if (run_read(c, &c->runs[c->run_count]) == OK)
            c->run_count++;
        else if (c->log_damage == NULL)
            c->log_damage = error_copy();
    }
    free(runs);
}

/*
 * For runs whose history has no `boot`. Only the first version with an archive wrote no notes. It recorded no settings either, and had
 * neither groups nor regions. A master with that version may have succeeded a later one during an upgrade.
 */
static bool must_have_notes(const struct catalog *c, const struct catalog_run *r)
{
    for (const struct catalog_backup *b = c->backups; b < c->backups + c->backup_count; b++)
        for (size_t i = 0; b->damage == NULL && b->manifest.time_ms < r->run.reached_ms && i < b->manifest.count; i++) {
            const bool is_own = i == 0 && b->histories[0] == r->history && b->settings.known && !b->settings.is_replica;
            const bool is_newer_kind = b->settings.group_id[0] != '\0' || b->settings.generation.number != 0;

            if (is_own || (is_newer_kind && catalog_descends(c, r->history, b->histories[i], &(lsn_t){0})))
                return true;
        }
    for (const struct catalog_run *other = c->runs; other < c->runs + c->run_count; other++)
        if (other->noted && other->run.reached_ms < r->run.reached_ms && other->history == r->history)
            return true;
    return false;
}

enum err catalog_check_notes(const struct catalog *c, const struct catalog_run *r)
{
    char path[VFS_PATH_MAX];

    archive_path(&r->run, c->log_dir, path);
    return r->lost_notes ? err_set(ERR_CORRUPT, "%s/" ARCHIVE_NOTES_FILE " is missing", path) : OK;
}

/* A restore can follow the masters without notes, but cannot tell which region counts. */
static enum err notes_require(struct catalog *c)
{
    bool has_regions = false;

    for (size_t i = 0; i < c->history_count; i++)
        has_regions |= c->histories[i].generation.number != 0;
    for (struct catalog_run *r = c->runs; r < c->runs + c->run_count; r++) {
        r->lost_notes = r->lost_notes || (!r->noted && must_have_notes(c, r));
        if (has_regions)
            TRY(catalog_check_notes(c, r));
    }
    return OK;
}

bool catalog_ends_in_service(const struct catalog_history *h)
{
    const struct catalog_run *r = h->last_run;

    return r != NULL && h->superseded_ms == 0 && !catalog_is_removed_at(r, INT64_MAX) &&
           (r->notes.changes.count > 0 ? peers_time(r) == r->run.reached_ms : r->notes.node[0] == '\0');
}

static enum err replacements_read(struct catalog *c)
{
    for (size_t i = 0; i < c->run_count; i++) {
        struct catalog_run *r = &c->runs[i];

        if (c->histories[r->history].last_run == r && catalog_is_end(c, r->history))
            TRY(archive_is_replaced(c->vfs, c->log_dir, &r->run, &r->replaced));
    }
    return OK;
}

static bool has_archived_successor(const struct catalog *c, size_t history)
{
    for (size_t i = 0; i < c->run_count; i++)
        if (c->histories[c->runs[i].history].parent == history && c->runs[i].first <= c->histories[c->runs[i].history].fork)
            return true;
    return false;
}

/* The time of a run's last frame. It stays as it is if the run has none. */
static enum err last_frame_time(const struct catalog *c, const struct catalog_run *r, msec_t *time_ms)
{
    char path[VFS_PATH_MAX];
    struct segment_dir d;
    struct segment last;
    enum err e = OK;

    archive_path(&r->run, c->log_dir, path);
    TRY(segment_dir_read(c->vfs, path, ARCHIVE_GENERATION, false, &d));
    if (d.count > 0 && (e = segment_dir_open(&d, d.count - 1, &last)) == OK) {
        *time_ms = last.sealed_time_ms;
        segment_close(&last);
    }
    segment_dir_free(&d);
    return e;
}

/*
 * A standalone master cannot know that its replica has been promoted, so it declares even its downtime as archived. If it has
 * stepped down and no successor's archive tells when that took over, it counts as the master only until its last write or ping.
 */
static void replaced_runs_shorten(struct catalog *c)
{
    for (size_t i = 0; i < c->run_count; i++) {
        struct catalog_run *r = &c->runs[i];
        msec_t sure_ms = r->run.begun_ms;
        bool is_standalone = r->notes.node[0] == '\0' && r->notes.group[0] == '\0';

        r->shortened = r->notes.stepped_down && is_standalone && !has_archived_successor(c, r->history);
        if (!r->shortened)
            continue;
        if (last_frame_time(c, r, &sure_ms) == ERR_IO && c->log_damage == NULL) /* damage spoils only the restores that need the segment */
            c->log_damage = error_copy();
        if (sure_ms < r->run.reached_ms)
            r->run.reached_ms = sure_ms;
    }
}

/* By bisection, because every look at a segment in a bucket is a download. */
enum err catalog_position_at(const struct catalog *c, const struct catalog_run *r, msec_t time_ms, lsn_t *out)
{
    char path[VFS_PATH_MAX];
    struct segment_dir dir;
    size_t low = 0, high;
    enum err e = OK;

    *out = r->first;
    if (time_ms <= r->run.begun_ms)
        return OK;
    archive_path(&r->run, c->log_dir, path);
    TRY(segment_dir_read(c->vfs, path, ARCHIVE_GENERATION, false, &dir));
    for (high = dir.count > 0 ? dir.count - 1 : 0; low < high && e == OK;) {
        size_t middle = low + (high - low) / 2;
        struct segment segment;

        e = segment_dir_open(&dir, middle, &segment);
        if (e != OK)
            break;
        if (segment.sealed && segment.sealed_time_ms < time_ms)
            low = middle + 1;
        else
            high = middle;
        segment_close(&segment);
    }
    if (e == OK && low > 0)
        *out = dir.first[low];
    segment_dir_free(&dir);
    return e;
}

enum err catalog_frames(const struct catalog *c, const struct catalog_run *r, lsn_t from,
                        bool (*visit)(void *context, const struct frame *f), void *context)
{
    char path[VFS_PATH_MAX];
    struct wal_reader *reader = NULL;
    enum err e;

    if (from < r->first)
        from = r->first;
    if (from >= r->run.reached)
        return OK;
    archive_path(&r->run, c->log_dir, path);
    e = wal_reader_open_dir(c->vfs, path, from, &reader);
    while (e == OK && from < r->run.reached) {
        struct frame f;

        e = wal_reader_next(reader, &f);
        if (e != OK || !visit(context, &f))
            break;
        from = f.end;
    }
    wal_reader_close(reader);
    if (e == ERR_NOT_FOUND)
        return err_set(ERR_CORRUPT, "%s: segments of the archived log are missing after position %" PRIu64, path, from);
    return e;
}

struct write_search {
    struct catalog_writes which;
    msec_t found_ms;
};

/* Deletions of keys with an expiry time are expiries, and other changes are not, unless a mark follows them (engine/set/slot/cause.h). */
static bool has_write(const struct frame *f, bool without_expiries)
{
    struct frame_walk walk = frame_walk_begin(f);
    bool has_deletion = false, is_write = false;

    for (struct journal_effect effect; frame_walk_next(&walk, &effect);) {
        if (journal_kind_of(&effect) == JOURNAL_MARK) {
            if (without_expiries && slice_equal(walk.text, cause_mark(CAUSE_EXPIRY)))
                return false;
            is_write |= has_deletion && slice_equal(walk.text, cause_mark(CAUSE_CLIENT));
        } else if (without_expiries && journal_kind_of(&effect) == JOURNAL_KEY && effect.keys < 0 && effect.expires < 0) {
            has_deletion = true;
        } else {
            is_write = true;
        }
    }
    return is_write;
}

static bool until_write(void *context, const struct frame *f)
{
    struct write_search *s = context;

    if (f->head.time_ms > s->which.after_ms && has_write(f, s->which.without_expiries))
        s->found_ms = f->head.time_ms;
    return s->found_ms == 0;
}

enum err catalog_first_write(const struct catalog *c, const struct catalog_run *r, struct catalog_writes which, msec_t *out)
{
    struct write_search s = {.which = which};

    TRY(catalog_frames(c, r, which.from, until_write, &s));
    *out = s.found_ms;
    return OK;
}

/* ---- Life ---- */

static bool has_discarded(const struct catalog *c, uint64_t generation)
{
    for (size_t i = 0; i < c->history_count; i++)
        if (c->histories[i].discarded && c->histories[i].generation.number == generation)
            return true;
    return false;
}

enum err catalog_read(struct stored r, struct catalog **out)
{
    return catalog_read_with(r, (struct catalog_options){.outline = false}, out);
}

enum err catalog_read_with(struct stored r, struct catalog_options o, struct catalog **out)
{
    struct catalog *c = xcalloc(1, sizeof *c);
    enum err e;

    c->options = o;
    c->stored = r;
    c->vfs = r.vfs;
    vfs_path(c->log_dir, r.path, ARCHIVE_FOLDER);
    e = backups_read(c);
    if (e != OK) {
        catalog_free(c);
        return e;
    }
    runs_read(c);
    if (c->log_damage == NULL && (notes_require(c) != OK || replacements_read(c) != OK))
        c->log_damage = error_copy();
    if (inherited_read(c) != OK && c->log_damage == NULL)
        c->log_damage = error_copy();
    if (owners_assign(c) != OK && c->log_damage == NULL)
        c->log_damage = error_copy();
    if (removed_find(c) != OK && c->log_damage == NULL)
        c->log_damage = error_copy();
    replaced_runs_shorten(c);
    stale_find(c);
    if (c->log_damage == NULL && unarchived_read(c) != OK)
        c->log_damage = error_copy();
    standby_contact_find_doubts(c);
    if (o.ignored_generation != 0 && !has_discarded(c, o.ignored_generation)) {
        catalog_free(c);
        return err_set(ERR_INVALID, "the repository shows no promotion that began generation %" PRIu64, o.ignored_generation);
    }
    *out = c;
    return OK;
}

void catalog_free(struct catalog *c)
{
    if (c == NULL)
        return;
    for (size_t i = 0; i < c->backup_count; i++) {
        manifest_free(&c->backups[i].manifest);
        standby_nodes_fini(&c->backups[i].standby);
        free(c->backups[i].histories);
        free(c->backups[i].damage);
    }
    for (size_t i = 0; i < c->run_count; i++) {
        archive_notes_free(&c->runs[i].notes);
        standby_record_fini(&c->runs[i].standby);
        free(c->runs[i].standby_damage);
        free(c->runs[i].moved_ms);
    }
    for (size_t i = 0; i < c->history_count; i++)
        free(c->histories[i].running_at);
    tdestroy(c->history_index, free);
    free(c->backups);
    free(c->runs);
    free(c->histories);
    free(c->owners);
    free(c->log_damage);
    free(c);
}
