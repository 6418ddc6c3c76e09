/*
 * copy_check.c - whether an object is fit to be copied, and whether the source has pruned or lost what it lacks.
 */
#include "tools/snapshot/maintain/copy_check.h"

#include "persistence/archive_notes.h"
#include "persistence/segment.h"
#include "persistence/timeline/catalog.h"
#include "persistence/timeline/standby_record.h"
#include "tools/snapshot/repository/pruned.h"
#include "tools/snapshot/repository/repository.h"

#include <stdio.h>

static const char damaged[] = "is damaged in the source";

static const struct object *find_file(const struct listing *side, const struct manifest_file *listed)
{
    struct repository_file f = {.sum = listed->sum};
    struct object key = {.kind = KIND_FILE};

    memcpy(f.id, listed->id, sizeof f.id);
    (void)repository_file_name(&f, key.name);
    return listing_find(side, &key);
}

enum err copy_decrypt(const struct copy_sides *sides, const struct object *o, struct slice stored, struct buf *out)
{
    const char *name = o->name;
    struct repository_file f;

    if (sides->opaque)
        return ERR_INVALID;
    if (repository_file_parse(o->name, &f))
        name = f.id;
    else if (o->kind == KIND_HISTORY) /* encrypted_vfs.h: only the last folder is part of the name */
        name = strchr(name, '/') + 1;
    return stored_decrypt(repository_stored(sides->folder), name, stored, out);
}

enum err copy_parse_run(const struct copy_sides *sides, const struct object *o, struct archive_run *out)
{
    struct buf text = {0};
    enum err e = copy_decrypt(sides, o, buf_slice(&o->text), &text);

    if (e == OK)
        e = archive_parse(buf_slice(&text), listing_base_name(o), out);
    buf_free(&text);
    return e;
}

static enum err parse_manifest(const struct copy_sides *sides, const struct object *o, struct slice stored, struct manifest *out)
{
    struct buf text = {0};
    enum err e = copy_decrypt(sides, o, stored, &text);

    if (e == OK)
        e = manifest_parse(buf_slice(&text), out);
    buf_free(&text);
    return e;
}

/* The first file of a backup whose objects on the two sides pass a test, or NULL. A side that lacks the file gives the test NULL. */
static const struct manifest_file *first_file(const struct copy_sides *sides, const struct manifest *m,
                                              bool (*test)(const struct object *in_source, const struct object *in_destination))
{
    for (const struct manifest_node *n = m->nodes; n < m->nodes + m->count; n++)
        for (const struct manifest_file *f = n->files; f < n->files + n->count; f++)
            if (test(find_file(sides->from, f), find_file(sides->to, f)))
                return f;
    return NULL;
}

static bool has_not_arrived(const struct object *in_source, const struct object *in_destination)
{
    return in_destination == NULL && (in_source == NULL || in_source->refused);
}

static bool is_only_in_destination(const struct object *in_source, const struct object *in_destination)
{
    return in_source == NULL && in_destination != NULL;
}

/* ---- What may be copied ---- */

/* A manifest that is opaque or has a later format may name any file. */
static const char *unreadable_manifest_objection(const struct copy_sides *sides)
{
    for (size_t i = 0; i < sides->from->count; i++) {
        const struct object *o = &sides->from->all[i];

        if (o->kind == KIND_FILE && o->refused && listing_find(sides->to, o) == NULL)
            return "may need a damaged file";
    }
    return NULL;
}

static const char *manifest_objection(const struct copy_sides *sides, const struct object *o, struct slice content)
{
    bool is_whole;
    struct manifest m;
    enum err e = parse_manifest(sides, o, content, &m);

    if (e != OK)
        return e == ERR_CORRUPT ? damaged : unreadable_manifest_objection(sides);
    is_whole = first_file(sides, &m, has_not_arrived) == NULL;
    manifest_free(&m);
    return is_whole ? NULL : "needs a file that is damaged or missing";
}

/* With older notes, the run would vouch for a time whose changes of slots are not known. */
static const char *run_objection(const struct copy_sides *sides, const struct object *o)
{
    const struct object *notes = listing_of_run(sides->from, o, "/" ARCHIVE_NOTES_FILE);

    if (has_not_arrived(listing_of_run(sides->from, o, "/" HISTORY_FILE), listing_of_run(sides->to, o, "/" HISTORY_FILE)))
        return "needs a history file that is damaged or missing";
    if (notes != NULL ? notes->refused : listing_of_run(sides->to, o, "/" ARCHIVE_NOTES_FILE) != NULL)
        return "needs notes that are damaged or missing";
    return NULL;
}

static enum err parse_part_of_run(const struct object *o, struct slice content)
{
    struct archive_notes notes;
    struct archive_run run;
    struct history history;

    if (o->kind == KIND_RUN)
        return archive_parse(content, listing_base_name(o), &run);
    if (strcmp(listing_base_name(o), STANDBY_RECORD_FILE) == 0) {
        struct standby_record record = {};
        const enum err e = standby_record_parse(content, &record);

        standby_record_fini(&record);
        return e;
    }
    if (listing_is_end_record(o)) {
        char name[OBJECT_NAME_BYTES];

        snprintf(name, sizeof name, "%.*s.run", ARCHIVE_NAME_BYTES, o->name + sizeof ARCHIVE_FOLDER);
        return archive_parse(content, name, &run);
    }
    if (strcmp(listing_base_name(o), HISTORY_FILE) == 0)
        return history_parse(content, &history);
    TRY(archive_notes_parse(content, &notes));
    archive_notes_free(&notes);
    return OK;
}

/* The history of a run never changes, and its text only grows while the run does. Notes may become shorter. */
static bool looks_truncated(const struct copy_sides *sides, const struct object *o, struct slice content)
{
    const struct object *copy = listing_find(sides->to, o);

    return copy != NULL && content.size < copy->bytes && !listing_is_notes(o) &&
           strcmp(listing_last_segment(sides->from, o)->name, listing_last_segment(sides->to, o)->name) >= 0;
}

const char *copy_objection(const struct copy_sides *sides, const struct object *o, struct slice content)
{
    struct buf text = {0};
    enum err e;

    if (sides->opaque && (!encrypted_has_header(content) || looks_truncated(sides, o, content)))
        return damaged;
    if (o->kind == KIND_MANIFEST)
        return manifest_objection(sides, o, content);
    e = copy_decrypt(sides, o, content, &text);
    if (e == OK)
        e = parse_part_of_run(o, buf_slice(&text));
    buf_free(&text);
    if (e == ERR_CORRUPT)
        return damaged;
    return o->kind == KIND_RUN ? run_objection(sides, o) : NULL;
}

/* ---- What may be deleted ---- */

bool copy_has_surplus(const struct copy_sides *sides, enum kind kind)
{
    for (size_t i = 0; i < sides->to->count; i++)
        if (sides->to->all[i].kind == kind && listing_find(sides->from, &sides->to->all[i]) == NULL)
            return true;
    return false;
}

static enum err lost(const struct object *o)
{
    return err_set(ERR_CORRUPT, "the source lacks %s, which prune would have kept. If verify finds the source damaged, pull repairs it",
                   o->name);
}

/* Whether the source's segment reaches beyond `position`, because its node has archived that part of the log again in larger pieces. */
static bool is_covered(const struct copy_sides *sides, const struct object *segment, lsn_t position)
{
    const struct object *copy = listing_find(sides->to, segment);
    char folder[VFS_PATH_MAX];
    struct segment opened;
    bool covers;

    if (sides->opaque)
        return copy == NULL || copy->bytes < segment->bytes;
    vfs_path(folder, repository_path(sides->folder), segment->name);
    *strrchr(folder, '/') = '\0';
    if (segment_open(repository_vfs(sides->folder), folder, listing_base_name(segment), &opened) != OK)
        return false;
    covers = opened.sealed_end > position;
    segment_close(&opened);
    return covers;
}

/* Prune removes only the first segments of a run, and never the last one. A node may remove those that its run does not count yet. */
static bool is_lost_segment(const struct copy_sides *sides, const struct object *text, const struct object *o)
{
    const struct object *before = listing_segment_before(sides->from, o);
    struct archive_run run;
    lsn_t first = listing_position(o);

    if (copy_parse_run(sides, text, &run) == OK && first >= run.reached)
        return false;
    return before->name[0] != '\0' ? !is_covered(sides, before, first) : listing_last_segment(sides->from, o)->name[0] == '\0';
}

static bool is_lost_part_of_run(const struct copy_sides *sides, const struct object *o)
{
    const struct object *text = listing_of_run(sides->runs, o, ".run");

    if (o->kind == KIND_RUN)
        return listing_of_run(sides->from, o, "/" ARCHIVE_NOTES_FILE) != NULL; /* prune removes them directly after the text */
    return text != NULL && (o->kind == KIND_HISTORY ? !listing_is_end_record(o) : is_lost_segment(sides, text, o));
}

static enum err check_files_of(const struct copy_sides *sides, const struct object *manifest)
{
    const struct manifest_file *only_copy;
    struct manifest m;
    enum err e;

    TRY(stored_load(repository_stored(sides->folder), listing_base_name(manifest), &m));
    only_copy = first_file(sides, &m, is_only_in_destination);
    e = only_copy != NULL ? lost(find_file(sides->to, only_copy)) : OK;
    manifest_free(&m);
    return e;
}

/* Whether the segments of a run that the source lacks all end before the oldest backup of their owner, so that no restore needs them. */
static bool precedes_backups(const struct catalog *c, const struct object *segment)
{
    char path[VFS_PATH_MAX];

    for (const struct catalog_run *r = c->runs; r < c->runs + c->run_count; r++) {
        archive_path(&r->run, ARCHIVE_FOLDER, path);
        if (strncmp(path, segment->name, strlen(path)) != 0)
            continue;
        for (const struct catalog_backup *b = c->backups; b < c->backups + c->backup_count; b++)
            if (b->owner == c->histories[r->history].owner) {
                const struct manifest_node *base = catalog_base_in(c, r->history, b);

                return base != NULL && r->first <= base->position;
            }
    }
    return false;
}

/* Prune deletes backups, and the first segments of a run or all of them. Only its record shows whether it has done so. */
static enum err check_pruned(const struct copy_sides *sides, const struct pruned *record, struct catalog **c, const struct object *o)
{
    bool is_beginning = o->kind == KIND_SEGMENT && listing_segment_before(sides->from, o)->name[0] == '\0';

    if ((o->kind != KIND_MANIFEST && !is_beginning) || pruned_has(record, o->name))
        return OK;
    if (is_beginning && !sides->opaque) {
        if (*c == NULL)
            TRY(catalog_read(repository_stored(sides->folder), c));
        if (precedes_backups(*c, o))
            return OK;
    }
    return err_set(ERR_CORRUPT,
                   "the source lacks %s, and prune has no record of deleting it. If it is lost, pull brings it back. If it "
                   "was deleted by hand or by an earlier version, add --assume-pruned",
                   o->name);
}

enum err copy_check_losses(const struct copy_sides *sides, bool assume_pruned)
{
    bool lacks_files = !sides->opaque && copy_has_surplus(sides, KIND_FILE);
    struct catalog *c = NULL; /* of the source; it is read when it is first needed */
    struct pruned record;
    enum err e;

    for (size_t i = 0; i < sides->from->count && lacks_files; i++)
        if (sides->from->all[i].kind == KIND_MANIFEST)
            TRY(check_files_of(sides, &sides->from->all[i]));
    e = pruned_load(repository_path(sides->folder), &record);
    for (size_t i = 0; i < sides->to->count && e == OK; i++) {
        const struct object *o = &sides->to->all[i];

        if (o->kind == KIND_DELETION || o->kind == KIND_FILE || listing_find(sides->from, o) != NULL)
            continue;
        if (o->kind != KIND_MANIFEST && is_lost_part_of_run(sides, o))
            e = lost(o);
        else if (!assume_pruned)
            e = check_pruned(sides, &record, &c, o);
    }
    pruned_fini(&record);
    catalog_free(c);
    return e;
}
