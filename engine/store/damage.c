/*
 * damage.c - suspects, damaged files, and the row that remembers them.
 *
 * The row "damage" is an array of u64 (little endian): 1 if the data is incomplete, else 0; then the numbers of the damaged files. Older
 * versions ignore it.
 *
 * RocksDB names the file of a failed read only in the text of its error, so the number is taken from there.
 */
#include "engine/store/damage_priv.h"

#include "base/alloc.h"
#include "base/folder.h"
#include "base/log.h"
#include "base/spool.h"
#include "engine/store/rocksdb/damage_rocksdb.h"
#include "engine/store/rocksdb/manifest.h"
#include "engine/store/store_priv.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DAMAGE_ROW SLICE_LITERAL("damage")

static thread_local bool read_failed;

/* ---- Lists of numbers ---- */

static bool numbers_have(const struct damage_numbers *n, uint64_t number)
{
    for (size_t i = 0; i < n->count; i++)
        if (n->at[i] == number)
            return true;
    return false;
}

/* Returns whether the list changed. A full list takes no more. */
static bool numbers_set(struct damage_numbers *n, uint64_t number, bool present)
{
    for (size_t i = 0; i < n->count; i++)
        if (n->at[i] == number) {
            if (!present)
                n->at[i] = n->at[--n->count];
            return !present;
        }
    if (!present || n->count == DAMAGE_FILES_MAX)
        return false;
    n->at[n->count++] = number;
    return true;
}

/* ---- The store's files ---- */

void damage_path(const struct store *s, uint64_t number, char out[STORE_PATH_BYTES])
{
    snprintf(out, STORE_PATH_BYTES, "%s/" STORE_SORTED_FORMAT, s->path, number);
}

size_t store_live_files(struct store *s, struct store_live_file **out)
{
    const rocksdb_livefiles_t *live = rocksdb_livefiles(s->db);
    int count = rocksdb_livefiles_count(live);

    *out = xcalloc((size_t)count + 1, sizeof **out);
    for (int i = 0; i < count; i++)
        (*out)[i] = (struct store_live_file){texts_file_number(rocksdb_livefiles_name(live, i)), rocksdb_livefiles_size(live, i)};
    rocksdb_livefiles_destroy(live);
    return (size_t)count;
}

static void place_read(const rocksdb_livefiles_t *live, int i, struct damage_place *out)
{
    const char *family = rocksdb_livefiles_column_family_name(live, i), *key;
    size_t size;

    out->has_uid = family[0] == 'u';
    out->uid = out->has_uid ? (unsigned)strtoul(family + 1, NULL, 10) : 0;
    out->level = rocksdb_livefiles_level(live, i);
    key = rocksdb_livefiles_smallestkey(live, i, &size);
    buf_append(&out->smallest, key, size);
    key = rocksdb_livefiles_largestkey(live, i, &size);
    buf_append(&out->largest, key, size);
}

bool damage_locate(struct store *s, uint64_t number, struct damage_place *out)
{
    const rocksdb_livefiles_t *live = rocksdb_livefiles(s->db);
    bool found = false;

    for (int i = 0; i < rocksdb_livefiles_count(live) && !found; i++) {
        found = texts_file_number(rocksdb_livefiles_name(live, i)) == number;
        if (found)
            place_read(live, i, out);
    }
    rocksdb_livefiles_destroy(live);
    return found;
}

void damage_place_free(struct damage_place *p)
{
    buf_free(&p->smallest);
    buf_free(&p->largest);
}

/* ---- The row ---- */

/* Under save_lock, which keeps the list as it is. */
static enum err save(struct store *s)
{
    const struct damage *d = &s->damage;
    uint64_t row[1 + DAMAGE_FILES_MAX] = {atomic_load(&d->incomplete)};

    memcpy(row + 1, d->files.at, d->files.count * sizeof *row);
    return store_meta_put(s, DAMAGE_ROW, slice_of(row, (1 + d->files.count) * sizeof *row));
}

/* Under save_lock. Returns whether a file has left the list. */
static bool sort_out(struct store *s)
{
    struct damage *d = &s->damage;
    bool changed = false, any_data = false;

    for (size_t i = d->files.count; i-- > 0;) {
        struct damage_place place = {0};

        if (!damage_locate(s, d->files.at[i], &place)) {
            log_event(LOG_NOTICE, "store_damage_gone file=" STORE_SORTED_FORMAT, d->files.at[i]);
            pthread_mutex_lock(&d->lock);
            changed |= numbers_set(&d->files, d->files.at[i], false);
            pthread_mutex_unlock(&d->lock);
        }
        any_data |= place.has_uid;
        damage_place_free(&place);
    }
    atomic_store(&d->any_data_file, any_data);
    atomic_store(&d->any_file, d->files.count > 0);
    return changed;
}

enum err store_damage_refresh(struct store *s)
{
    enum err e;

    pthread_mutex_lock(&s->damage.save_lock);
    e = sort_out(s) ? save(s) : OK;
    pthread_mutex_unlock(&s->damage.save_lock);
    return e;
}

enum err store_set_incomplete(struct store *s, bool incomplete)
{
    enum err e;

    pthread_mutex_lock(&s->damage.save_lock);
    e = atomic_exchange(&s->damage.incomplete, incomplete) != incomplete ? save(s) : OK;
    pthread_mutex_unlock(&s->damage.save_lock);
    return e;
}

bool store_is_incomplete(const struct store *s)
{
    return atomic_load(&s->damage.incomplete);
}

enum err damage_load(struct store *s)
{
    struct damage *d = &s->damage;
    struct store_value row = {0};
    enum err e = store_meta_get(s, DAMAGE_ROW, &row);

    if (e != OK)
        return e == ERR_NOT_FOUND ? OK : e;
    pthread_mutex_lock(&d->lock);
    for (size_t at = 0; at + sizeof(uint64_t) <= row.bytes.size; at += sizeof(uint64_t)) {
        uint64_t number;

        memcpy(&number, row.bytes.data + at, sizeof number);
        if (at == 0) {
            atomic_store(&d->incomplete, number != 0);
        } else { /* it is checked again: the operator may have put a good copy in its place */
            (void)numbers_set(&d->files, number, true);
            (void)numbers_set(&d->suspects, number, true);
        }
    }
    atomic_store(&d->any_suspect, d->suspects.count > 0);
    pthread_mutex_unlock(&d->lock);
    store_value_free(&row);
    return store_damage_refresh(s);
}

void damage_init(struct damage *d)
{
    pthread_mutex_init(&d->check_lock, NULL);
    pthread_mutex_init(&d->save_lock, NULL);
    pthread_mutex_init(&d->lock, NULL);
}

void damage_fini(struct damage *d)
{
    pthread_mutex_destroy(&d->check_lock);
    pthread_mutex_destroy(&d->save_lock);
    pthread_mutex_destroy(&d->lock);
}

/* ---- Failed reads ---- */

/* Under lock. */
static void error_note(struct damage *d, const char *text)
{
    snprintf(d->last_error, sizeof d->last_error, "%s", text);
    for (char *c = d->last_error; *c != '\0'; c++)
        if (iscntrl((unsigned char)*c))
            *c = '?';
}

/* A wrong checksum, or a read that the disk refused. */
static bool is_bad_bytes(const char *text)
{
    return texts_has_cause(text, CAUSE_CORRUPTION) || texts_has_cause(text, CAUSE_FAILED_READ);
}

static void suspect(struct damage *d, const char *text)
{
    uint64_t number = texts_file_number(text);

    pthread_mutex_lock(&d->lock);
    d->failed_reads++;
    error_note(d, text);
    if (number != 0 && !numbers_have(&d->files, number) && numbers_set(&d->suspects, number, true))
        atomic_store(&d->any_suspect, true);
    pthread_mutex_unlock(&d->lock);
}

enum err damage_read_error(struct store *s, char *text, const char *doing)
{
    if (is_bad_bytes(text)) {
        read_failed = true;
        suspect(&s->damage, text);
    }
    return store_error(text, doing);
}

bool damage_on_background_error(void *store, const struct damage_rocksdb_error *error)
{
    struct damage *d = &((struct store *)store)->damage;
    const char *text = error->text;
    bool go_on = error->of_compaction && is_bad_bytes(text) && texts_file_number(text) != 0;

    atomic_store(go_on ? &d->compaction_failed : &d->background_failed, true);
    if (go_on) {
        suspect(d, text);
        return true;
    }
    pthread_mutex_lock(&d->lock);
    if (d->background_error[0] == '\0')
        snprintf(d->background_error, sizeof d->background_error, "%s", text);
    pthread_mutex_unlock(&d->lock);
    if (error->stopped_by_full_disk)
        atomic_store(&d->stopped_by_full_disk, true);
    if (error->needs_restart)
        atomic_store(&d->needs_restart, true);
    return false;
}

void damage_require_restart(struct store *s, const char *cause)
{
    (void)damage_on_background_error(s, &(struct damage_rocksdb_error){.text = cause, .needs_restart = true});
}

enum err damage_background_error(struct store *s)
{
    struct damage *d = &s->damage;
    enum err e;

    pthread_mutex_lock(&d->lock);
    e = err_set(ERR_IO, "a file of the store in %s cannot be written: %s", s->path,
                d->background_error[0] != '\0' ? d->background_error : "the file LOG in that directory has the cause");
    pthread_mutex_unlock(&d->lock);
    return e;
}

enum err store_fatal_error(struct store *s)
{
    bool ends = atomic_load(&s->damage.needs_restart) || (atomic_load(&s->damage.stopped_by_full_disk) && spool_disk_has(1 << 20));

    return ends ? damage_background_error(s) : OK;
}

bool store_take_failed_read(void)
{
    bool failed = read_failed;

    read_failed = false;
    return failed;
}

void store_note_failed_read(void)
{
    read_failed = true;
}

bool store_has_suspects(const struct store *s)
{
    return atomic_load(&s->damage.any_suspect);
}

static bool take_suspect(struct damage *d, uint64_t *number)
{
    bool any;

    pthread_mutex_lock(&d->lock);
    any = d->suspects.count > 0;
    if (any)
        *number = d->suspects.at[--d->suspects.count];
    atomic_store(&d->any_suspect, d->suspects.count > 0);
    pthread_mutex_unlock(&d->lock);
    return any;
}

/* ---- Checking ---- */

/* error NULL: the file is whole. */
static enum err record(struct store *s, uint64_t number, const char *error)
{
    struct damage *d = &s->damage;
    enum err e = OK;
    bool changed;

    pthread_mutex_lock(&d->save_lock);
    pthread_mutex_lock(&d->lock);
    changed = numbers_set(&d->files, number, error != NULL);
    if (error != NULL) {
        d->found += changed;
        error_note(d, error);
        (void)numbers_set(&d->suspects, number, false);
    }
    pthread_mutex_unlock(&d->lock);
    if (changed) {
        if (error != NULL)
            log_event(LOG_WARNING, "store_damaged file=" STORE_SORTED_FORMAT " error=\"%s\"", number, error);
        (void)sort_out(s);
        e = save(s);
    }
    pthread_mutex_unlock(&d->save_lock);
    return e;
}

enum err store_check_file(struct store *s, const struct store_check *check)
{
    struct damage_rocksdb_check how = {.from_disk = check->from_disk, .pace = check->pace, .context = check->context};
    struct damage_place place = {0};
    char path[STORE_PATH_BYTES], *error;
    enum err e = OK;

    damage_path(s, check->number, path);
    error = damage_rocksdb_verify(check->link != NULL ? check->link : path, &how);
    if (error == NULL)
        return record(s, check->number, NULL);
    if (how.cancelled)
        e = ERR_CLOSED;
    else if (check->link == NULL && !damage_locate(s, check->number, &place))
        e = ERR_NOT_FOUND;
    else if (!how.unreadable && !texts_has_cause(error, CAUSE_CORRUPTION))
        e = err_set(ERR_IO, "check %s: %s", path, error);
    else if ((e = record(s, check->number, error)) == OK)
        e = err_set(ERR_CORRUPT, "%s is damaged: %s", path, error);
    damage_place_free(&place);
    free(error);
    return e;
}

void store_check_suspects(struct store *s, void *context, store_pace *pace)
{
    struct store_check check = {.pace = pace, .context = context};
    enum err e = OK;

    pthread_mutex_lock(&s->damage.check_lock);
    while (e != ERR_CLOSED && take_suspect(&s->damage, &check.number))
        if ((e = store_check_file(s, &check)) == ERR_IO)
            log_event(LOG_WARNING, "scrub_failed error=\"%s\"", err_text());
    pthread_mutex_unlock(&s->damage.check_lock);
}

static enum err outcome(char *take_error)
{
    enum err e = take_error == NULL ? OK : err_set(texts_has_cause(take_error, CAUSE_IO) ? ERR_IO : ERR_CORRUPT, "%s", take_error);

    free(take_error);
    return e;
}

enum err store_check_sorted_file(const char *path)
{
    return outcome(damage_rocksdb_verify(path, &(struct damage_rocksdb_check){0}));
}

enum err store_check_manifest(const char *dir)
{
    TRY(outcome(damage_rocksdb_verify_manifest(dir)));
    return manifest_check(dir, NULL);
}

enum err store_check_presence(struct store *s)
{
    struct store_live_file *files;
    size_t count = store_live_files(s, &files), lost = 0;

    for (size_t i = 0; i < count; i++) {
        char path[STORE_PATH_BYTES];
        struct stat file;
        enum err e;

        damage_path(s, files[i].number, path);
        e = folder_stat(path, &file);
        if (e == ERR_NOT_FOUND || (e == OK && (uint64_t)file.st_size < files[i].bytes))
            lost += store_check_file(s, &(struct store_check){.number = files[i].number}) == ERR_CORRUPT;
    }
    free(files);
    return lost == 0 ? OK : err_set(ERR_CORRUPT, "%zu files of %s were deleted or truncated", lost, s->path);
}

enum err store_check_own_manifest(struct store *s)
{
    enum { TRIES = 3 }; /* RocksDB may be writing or replacing it */
    enum err e = manifest_check(s->path, NULL);

    for (int i = 1; i < TRIES && e != OK; i++)
        e = manifest_check(s->path, NULL);
    if (e != ERR_CORRUPT && e != ERR_NOT_FOUND)
        return e;
    return err_context(ERR_CORRUPT, "the manifest of %s is missing or damaged", s->path);
}

/* ---- Figures ---- */

bool store_is_damaged(const struct store *s)
{
    return atomic_load(&s->damage.any_file) || atomic_load(&s->damage.incomplete);
}

bool store_data_is_damaged(const struct store *s)
{
    return atomic_load(&s->damage.any_data_file) || atomic_load(&s->damage.incomplete);
}

void store_damage(struct store *s, struct store_damage *out)
{
    struct damage *d = &s->damage;

    pthread_mutex_lock(&d->lock);
    *out = (struct store_damage){
        .files = d->files.count, .found = d->found, .failed_reads = d->failed_reads, .incomplete = atomic_load(&d->incomplete)};
    memcpy(out->last_error, d->last_error, sizeof out->last_error);
    pthread_mutex_unlock(&d->lock);
}
