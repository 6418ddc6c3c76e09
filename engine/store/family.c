/*
 * family.c - column families: one generation of one logical database each, named "u<uid>.<born>".
 *
 * (1) Creating and dropping a family is durable at once.
 * (2) Of two generations of one uid, the newest counts; a crash between create and drop leaves both, and open drops
 *     the older.
 * (3) An empty family "format-<n>" says that the store has format n (store.h).
 */
#include "engine/store/store_priv.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/log.h"
#include "engine/store/rocksdb/files_rocksdb.h"
#include "engine/store/rocksdb/manifest.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool name_parse(const char *name, unsigned *uid, lsn_t *born)
{
    int end = 0;

    return sscanf(name, "u%u.%lu%n", uid, born, &end) == 2 && name[end] == '\0' && *uid < FAMILY_UIDS_MAX;
}

static bool format_parse(const char *name, unsigned *format)
{
    int end = 0;

    return sscanf(name, "format-%u%n", format, &end) == 1 && name[end] == '\0';
}

static struct family *family_new(rocksdb_column_family_handle_t *handle, unsigned uid, lsn_t born)
{
    struct family *f = xcalloc(1, sizeof *f);

    f->handle = handle;
    f->uid = uid;
    f->born = born;
    atomic_init(&f->users, 1);
    return f;
}

static void end_raise(struct store *s, unsigned uid)
{
    if (atomic_load(&s->families_end) <= uid)
        atomic_store(&s->families_end, uid + 1);
}

/* Makes f current if it is the newest of its uid; whichever generation loses is dropped. */
static enum err keep_newest(struct store *s, struct family *f)
{
    struct family *other = atomic_load(&s->families[f->uid]), *loser = f;

    if (other == NULL || other->born < f->born) {
        atomic_store(&s->families[f->uid], f);
        end_raise(s, f->uid);
        loser = other;
    }
    if (loser == NULL)
        return OK;
    if (s->read_only) {
        rocksdb_column_family_handle_destroy(loser->handle);
        free(loser);
        return OK;
    }
    log_event(LOG_NOTICE, "store: deleting the obsolete generation %lu of column family %u", (unsigned long)loser->born, loser->uid);
    return store_family_drop(s, loser);
}

/* Looked at before the database is opened, which already changes files. */
static enum err formats_check(struct store *s, char **names, size_t count)
{
    unsigned format;

    atomic_init(&s->format, 1);
    for (size_t i = 0; i < count; i++)
        if (format_parse(names[i], &format) && format > atomic_load(&s->format))
            atomic_store(&s->format, format);
    if (atomic_load(&s->format) > STORE_FORMAT)
        return err_context(err_later_format("the database", atomic_load(&s->format), STORE_FORMAT), "%s", s->path);
    return OK;
}

unsigned store_format(const struct store *s)
{
    return atomic_load_explicit(&s->format, memory_order_relaxed);
}

unsigned store_format_of_values(const struct store *s)
{
    unsigned format = store_format(s);

    return format == STORE_FORMAT_TRANSFERS ? STORE_FORMAT_COUNTED : format;
}

/*
 * RocksDB opens the directory after it has added a family to its manifest. If that fails, the family exists, but there is no handle to drop
 * it with. The next start would prefer it to a generation that was created in its place, and delete that one with its data.
 */
enum err family_creation_error(struct store *s, const char *name, char *take_error, const char *doing)
{
    char *list_error = NULL, **names;
    size_t count = 0;
    bool may_exist;

    if (take_error == NULL)
        return OK;
    names = rocksdb_list_column_families(s->options, s->path, &count, &list_error);
    may_exist = list_error != NULL;
    for (size_t i = 0; i < count; i++)
        may_exist |= strcmp(names[i], name) == 0;
    rocksdb_list_column_families_destroy(names, count);
    rocksdb_free(list_error);
    if (may_exist)
        damage_require_restart(s, take_error);
    return store_error(take_error, doing);
}

enum err store_format_raise(struct store *s, unsigned format)
{
    char name[FAMILY_NAME_BYTES], *error = NULL;
    rocksdb_column_family_handle_t *handle;
    enum err e = OK;

    pthread_mutex_lock(&s->lock);
    if (store_format(s) < format) {
        snprintf(name, sizeof name, "format-%u", format);
        handle = rocksdb_create_column_family(s->db, s->options, name, &error);
        if ((e = family_creation_error(s, name, error, "note the format")) == OK) {
            rocksdb_column_family_handle_destroy(handle);
            atomic_store(&s->format, format);
        }
    }
    pthread_mutex_unlock(&s->lock);
    return e;
}

/* A new database has only its default family, and *names stays NULL. */
static enum err names_list(struct store *s, char ***names, size_t *count)
{
    char *error = NULL;
    struct file_order order = {0};
    enum err e = manifest_check(s->path, files_rocksdb_has_epochs() ? NULL : &order);

    if (e == OK && file_order_needs_epochs(&order))
        e = err_set(ERR_INVALID, "a later version of RocksDB wrote it, and this one would read its files in the wrong order: see "
                                 "\"Change the version of RocksDB\" in install.md");
    file_order_fini(&order);
    if (e == ERR_NOT_FOUND)
        return s->read_only ? err_set(e, "%s: there is no database", s->path) : OK;
    if (e != OK)
        return err_context(e, "open the database");
    *names = rocksdb_list_column_families(s->options, s->path, count, &error);
    if (error != NULL)
        rocksdb_list_column_families_destroy(*names, *count);
    return store_error(error, "open the database");
}

enum err family_open_all(struct store *s)
{
    char *error = NULL, **names = NULL;
    const char *only_default[] = {"default"};
    const char **open_names;
    size_t count = 0;
    const rocksdb_options_t **options = NULL;
    rocksdb_column_family_handle_t **handles = NULL;
    enum err e = OK;

    TRY(names_list(s, &names, &count));
    if ((e = formats_check(s, names, names != NULL ? count : 0)) != OK)
        goto done;
    if (names == NULL)
        count = 1;
    open_names = names != NULL ? (const char **)names : only_default;
    options = xcalloc(count, sizeof *options);
    handles = xcalloc(count, sizeof *handles);
    for (size_t i = 0; i < count; i++) {
        unsigned uid;
        lsn_t born;

        options[i] = name_parse(open_names[i], &uid, &born) ? family_options(s, uid) : s->lean_options;
    }
    if (s->read_only)
        s->db = rocksdb_open_for_read_only_column_families(s->options, s->path, (int)count, open_names, options, handles,
                                                           0, &error);
    else
        s->db = rocksdb_open_column_families(s->options, s->path, (int)count, open_names, options, handles, &error);
    if (error != NULL) {
        e = store_error(error, "open the database");
        goto done;
    }
    for (size_t i = 0; i < count; i++) {
        unsigned uid, format;
        lsn_t born;

        if (strcmp(open_names[i], "default") == 0) {
            s->meta = handles[i];
        } else if (name_parse(open_names[i], &uid, &born)) {
            enum err kept = keep_newest(s, family_new(handles[i], uid, born));

            if (e == OK)
                e = kept;
        } else {
            rocksdb_column_family_handle_destroy(handles[i]);
            if (e == OK && !format_parse(open_names[i], &format))
                e = err_set(ERR_CORRUPT, "the database has the column family \"%s\", which Cairn does not use", open_names[i]);
        }
    }
done:
    if (names != NULL)
        rocksdb_list_column_families_destroy(names, count);
    free(options);
    free(handles);
    return e;
}

struct family *store_family(struct store *s, unsigned uid)
{
    check(uid < FAMILY_UIDS_MAX);
    return atomic_load_explicit(&s->families[uid], memory_order_acquire);
}

lsn_t store_family_born(const struct family *f)
{
    return f->born;
}

struct family *family_put(struct store *s, rocksdb_column_family_handle_t *handle, unsigned uid, lsn_t born)
{
    struct family *old;

    pthread_mutex_lock(&s->lock);
    old = atomic_exchange(&s->families[uid], family_new(handle, uid, born));
    end_raise(s, uid);
    pthread_mutex_unlock(&s->lock);
    return old;
}

enum err store_family_create(struct store *s, unsigned uid, lsn_t born, struct family **old)
{
    char name[FAMILY_NAME_BYTES], *error = NULL;
    rocksdb_column_family_handle_t *handle;

    check(uid < FAMILY_UIDS_MAX);
    snprintf(name, sizeof name, "u%u.%lu", uid, (unsigned long)born);
    handle = rocksdb_create_column_family(s->db, family_options(s, uid), name, &error);
    TRY(family_creation_error(s, name, error, "create a family"));
    *old = family_put(s, handle, uid, born);
    return OK;
}

void family_unuse(struct family *f)
{
    if (atomic_fetch_sub(&f->users, 1) > 1)
        return;
    rocksdb_column_family_handle_destroy(f->handle);
    free(f);
}

enum err store_family_drop(struct store *s, struct family *f)
{
    char *error = NULL;

    rocksdb_drop_column_family(s->db, f->handle, &error);
    atomic_store(&s->orphans.possible, true);
    family_unuse(f);
    return store_error(error, "drop a family");
}

struct family *family_use(struct store *s, unsigned uid)
{
    struct family *f;

    check(uid < FAMILY_UIDS_MAX);
    pthread_mutex_lock(&s->lock);
    if ((f = atomic_load(&s->families[uid])) != NULL)
        atomic_fetch_add(&f->users, 1);
    pthread_mutex_unlock(&s->lock);
    return f;
}

void store_range_bytes(struct store *s, unsigned uid, const struct slice *bounds, size_t count, uint64_t *bytes)
{
    const char **keys = xmalloc((count + 1) * sizeof *keys);
    size_t *sizes = xmalloc((count + 1) * sizeof *sizes);
    struct family *f = family_use(s, uid);
    char *error = NULL;

    for (size_t i = 0; i <= count; i++) {
        keys[i] = (const char *)bounds[i].data;
        sizes[i] = bounds[i].size;
    }
    if (f != NULL) {
        rocksdb_approximate_sizes_cf(s->db, f->handle, (int)count, keys, sizes, keys + 1, sizes + 1, bytes, &error);
        rocksdb_free(error); /* then they are 0 */
        family_unuse(f);
    }
    free(keys);
    free(sizes);
}

enum err store_family_remove(struct store *s, unsigned uid)
{
    struct family *old;
    enum err e = OK;

    check(uid < FAMILY_UIDS_MAX);
    pthread_mutex_lock(&s->lock); /* whoever finds a family under the lock may use it until unlocking */
    old = atomic_exchange(&s->families[uid], NULL);
    pthread_mutex_unlock(&s->lock);
    if (old != NULL && (e = store_family_drop(s, old)) != OK) /* it may come back, as in family_creation_error */
        damage_require_restart(s, err_text());
    return e;
}
