/*
 * listing.c - one sorted array. The names may come from object storage, so only those of a repository's own files are accepted.
 */
#include "tools/snapshot/maintain/listing.h"

#include "base/alloc.h"
#include "persistence/archive_notes.h"
#include "persistence/segment.h"
#include "persistence/timeline/standby_record.h"
#include "tools/snapshot/repository/repository.h"

#include <stdio.h>
#include <stdlib.h>

enum { RUN_PREFIX_BYTES = sizeof ARCHIVE_FOLDER + ARCHIVE_NAME_BYTES }; /* "log/<run>" */

static bool is_end_record(const char *file)
{
    return strcmp(file, ARCHIVE_STOPPED_FILE) == 0 || strcmp(file, ARCHIVE_REPLACED_FILE) == 0 ||
           strcmp(file, ARCHIVE_UNARCHIVED_FILE) == 0 || strcmp(file, STANDBY_RECORD_FILE) == 0;
}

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
    if (strcmp(inside + 1, HISTORY_FILE) == 0 || strcmp(inside + 1, ARCHIVE_NOTES_FILE) == 0 || is_end_record(inside + 1))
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
    if (strncmp(name, "deleted/", 8) == 0 && strlen(name + 8) == 16 && strspn(name + 8, "0123456789abcdef") == 16)
        return KIND_DELETION;
    return KIND_NONE;
}

void listing_add(void *context, const char *name, uint64_t bytes)
{
    struct listing *o = context;
    enum kind kind = strlen(name) < OBJECT_NAME_BYTES ? kind_of(name) : KIND_NONE;

    o->marked = o->marked || strcmp(name, REPOSITORY_MARK) == 0;
    if (kind == KIND_NONE)
        return;
    ALLOC_GROW_BY_COUNT(o->all, o->count);
    o->all[o->count] = (struct object){.kind = kind, .bytes = bytes};
    memcpy(o->all[o->count++].name, name, strlen(name) + 1);
}

static int by_order(const void *a, const void *b)
{
    const struct object *left = a, *right = b;

    return left->kind != right->kind ? (int)left->kind - (int)right->kind : strcmp(left->name, right->name);
}

void listing_sort(struct listing *o)
{
    if (o->count > 0)
        qsort(o->all, o->count, sizeof *o->all, by_order);
}

const struct object *listing_find(const struct listing *o, const struct object *key)
{
    return o->count > 0 ? bsearch(key, o->all, o->count, sizeof *o->all, by_order) : NULL;
}

/* The index of the first object that does not sort before `key`. */
static size_t lower_bound(const struct listing *side, const struct object *key)
{
    size_t low = 0, high = side->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (by_order(&side->all[middle], key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct object *listing_segment_before(const struct listing *side, const struct object *segment)
{
    static const struct object none;
    size_t low = lower_bound(side, segment);

    return low > 0 && strncmp(side->all[low - 1].name, segment->name, RUN_PREFIX_BYTES) == 0 ? &side->all[low - 1] : &none;
}

const struct object *listing_last_segment(const struct listing *side, const struct object *of_run)
{
    struct object after = {.kind = KIND_SEGMENT};

    snprintf(after.name, sizeof after.name, "%.*s/~", RUN_PREFIX_BYTES, of_run->name);
    return listing_segment_before(side, &after);
}

const struct object *listing_of_run(const struct listing *side, const struct object *of_run, const char *suffix)
{
    struct object key;

    snprintf(key.name, sizeof key.name, "%.*s%s", RUN_PREFIX_BYTES, of_run->name, suffix);
    key.kind = kind_of(key.name);
    return listing_find(side, &key);
}

void listing_refuse_run(struct listing *side, const struct object *of_run)
{
    struct object key;

    snprintf(key.name, sizeof key.name, "%.*s", RUN_PREFIX_BYTES, of_run->name);
    for (key.kind = KIND_SEGMENT; key.kind <= KIND_RUN; key.kind++)
        for (size_t i = lower_bound(side, &key); i < side->count && strncmp(side->all[i].name, key.name, RUN_PREFIX_BYTES) == 0; i++)
            side->all[i].refused = true;
}

const char *listing_base_name(const struct object *o)
{
    return strrchr(o->name, '/') + 1;
}

bool listing_is_notes(const struct object *o)
{
    return strcmp(listing_base_name(o), ARCHIVE_NOTES_FILE) == 0;
}

bool listing_is_end_record(const struct object *o)
{
    return is_end_record(listing_base_name(o));
}

lsn_t listing_position(const struct object *segment)
{
    uint32_t generation;
    lsn_t first = 0;

    (void)segment_name_parse(strrchr(segment->name, '/') + 1, &generation, &first); /* a listing has only valid names */
    return first;
}

void listing_free(struct listing *o)
{
    for (size_t i = 0; i < o->count; i++)
        buf_free(&o->all[i].text);
    free(o->all);
}
