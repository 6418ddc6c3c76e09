/*
 * levels.c - how large the levels are, and how far compaction is behind.
 *
 * A compaction of level 0 rewrites all of level 1. If level 0 had a fixed size, each written row would cost more as the data grow. So
 * level 0 of a family holds as many bytes as its level 1 has before compression, between two bounds:
 *
 *   least   twice what the caller writes at once, and at least LEVEL_BYTES_MIN
 *   most    half of the memory, and at most LEVEL_BYTES_MAX. This is also the size of level 1
 *
 * RocksDB counts level 0 in files. The count is not saved: a start begins with the least, and so merges what reads would have to ask.
 *
 * Only one compaction of level 0 runs at a time, so its speed limits the rate of writes. While it cannot keep up, it is split among several
 * threads. Otherwise it has one, and leaves the other cores to the clients.
 */
#include "engine/store/store_priv.h"

#include "base/clamp.h"
#include "base/machine.h"
#include "engine/store/rocksdb/files_rocksdb.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LEVEL_BYTES_MAX (UINT64_C(8) << 30) /* a compaction needs room on disk for a second level 1 */

enum {
    LEVEL_BURSTS = 2,
    LEVEL_BYTES_MIN = 256 << 20,
    L0_FILE_BYTES = 48 << 20, /* the average: four files of 64 MB, what is left of a pass, and its counts */
    L0_FILES_MIN = 12,
    L0_NEVER = 1 << 20, /* RocksDB would slow down and stop writes, with slots locked: the working set slows its writers (store_behind) */
    L1_FILES = 64,
    L1_FILE_BYTES_MIN = 8 << 20,
    FILE_GROWTH = 2, /* from one level to the next */
    COMPACTION_BYTES_MAX = 1600 << 20, /* RocksDB's default for files of 64 MB */
    LEVELS_BEHIND = 16, /* so many times the first level, in bytes that wait for compaction, count as the files that make it begin */
    SPLIT_BEHIND = 200, /* the backlog at which compactions are split, in percent of the files that start one */
    THREADS_MIN = 3,    /* before version 8.4, RocksDB does not split a compaction in two */
    THREADS_MAX = 8,
    THREAD_MEMORY_BYTES = 160 << 20, /* maxmemory needed per thread, since each reads ahead in every file of level 0 */
};

static unsigned files_for(uint64_t bytes)
{
    return (unsigned)clamp_u64(bytes / L0_FILE_BYTES, L0_FILES_MIN, L0_NEVER);
}

static unsigned threads_for(uint64_t memory_bytes)
{
    uint64_t affordable = memory_bytes / THREAD_MEMORY_BYTES, wanted = clamp_u64(machine_here().cores / 2, THREADS_MIN, THREADS_MAX);

    return affordable < THREADS_MIN ? 1 : (unsigned)(wanted < affordable ? wanted : affordable);
}

/* Without read-ahead RocksDB 7 makes a system call for each block. A small node cannot afford much of it for every file of level 0. */
static void buffers_choose(struct levels *l, uint64_t memory_bytes)
{
    const uint64_t kb = 1024, memory = memory_bytes != 0 ? memory_bytes : UINT64_MAX;

    l->read_bytes = clamp_u64(memory / 2048, 32 * kb, 128 * kb);
    l->write_bytes = clamp_u64(memory / 256, 128 * kb, 1024 * kb);
    l->scan_bytes = clamp_u64(memory / 32, 1024 * kb, 32768 * kb);
}

void levels_init(struct levels *l, const struct store_options *o)
{
    buffers_choose(l, o->memory_bytes);
    l->threads_most = threads_for(o->memory_bytes);
    atomic_init(&l->threads, 1);
    l->least = clamp_u64(o->burst_bytes * LEVEL_BURSTS, LEVEL_BYTES_MIN, LEVEL_BYTES_MAX);
    l->most = clamp_u64(o->memory_bytes / 2, l->least, LEVEL_BYTES_MAX);
}

/* Small beside what a compaction brings: rows that are appended have the last file written again. */
static unsigned usual_file_bytes(const struct levels *l)
{
    return (unsigned)clamp_u64(l->least / L1_FILES, L1_FILE_BYTES_MIN, UINT32_MAX);
}

void levels_configure(const struct levels *l, rocksdb_options_t *options)
{
    rocksdb_options_set_max_bytes_for_level_base(options, l->most);
    rocksdb_options_set_target_file_size_base(options, usual_file_bytes(l));
    rocksdb_options_set_target_file_size_multiplier(options, FILE_GROWTH);
    rocksdb_options_set_max_compaction_bytes(options, COMPACTION_BYTES_MAX);
    rocksdb_options_compaction_readahead_size(options, l->read_bytes);
    rocksdb_options_set_writable_file_max_buffer_size(options, l->write_bytes);
    rocksdb_options_set_level0_file_num_compaction_trigger(options, (int)files_for(l->least));
    rocksdb_options_set_level0_slowdown_writes_trigger(options, L0_NEVER);
    rocksdb_options_set_level0_stop_writes_trigger(options, L0_NEVER);
    rocksdb_options_set_soft_pending_compaction_bytes_limit(options, 0);
    rocksdb_options_set_hard_pending_compaction_bytes_limit(options, 0);
}

/* ---- Level 0 follows level 1 ---- */

/* RocksDB has this one as text only. */
static uint64_t files_at(struct store *s, const struct family *f, const char *property)
{
    char *text = rocksdb_property_value_cf(s->db, f->handle, property);
    uint64_t files = text != NULL ? strtoull(text, NULL, 10) : 0;

    rocksdb_free(text);
    return files;
}

uint64_t levels_files_at_0(struct store *s, const struct family *f)
{
    return files_at(s, f, LEVEL0_PROPERTY);
}

bool store_is_empty_below(struct store *s, const struct family *f, int level)
{
    while (++level < STORE_LEVELS) {
        char property[48];

        (void)snprintf(property, sizeof property, "rocksdb.num-files-at-level%d", level);
        if (files_at(s, f, property) > 0)
            return false;
    }
    return true;
}

/* So many files make a compaction begin. */
static unsigned trigger_of(const struct store *s, const struct family *f)
{
    unsigned trigger = atomic_load(&f->level0_trigger);

    return trigger != 0 ? trigger : files_for(s->levels.least);
}

/* Of its keys and values, before compression. */
static uint64_t level1_bytes(struct store *s, const struct family *f)
{
    char *text = rocksdb_property_value_cf(s->db, f->handle, "rocksdb.aggregated-table-properties-at-level1");
    uint64_t bytes = texts_totals(text).raw_bytes;

    rocksdb_free(text);
    return bytes;
}

/* Returns false if the old value still holds. The next flush then tries again. */
static bool set_option(struct store *s, const struct family *f, const char *name, unsigned number)
{
    char text[16], *error = NULL;
    const char *value = text;

    (void)snprintf(text, sizeof text, "%u", number);
    rocksdb_set_options_cf(s->db, f->handle, 1, &name, &value, &error);
    if (error == NULL)
        return true;
    rocksdb_free(error);
    return false;
}

static void choose_trigger(struct store *s, struct family *f)
{
    unsigned trigger = files_for(clamp_u64(level1_bytes(s, f), s->levels.least, s->levels.most));

    if (trigger != trigger_of(s, f) && set_option(s, f, "level0_file_num_compaction_trigger", trigger))
        atomic_store(&f->level0_trigger, trigger);
}

/* Enlarged files do not also grow from level to level, because a compaction needs disk space for a dozen of them. */
static void choose_file_size(struct store *s, struct family *f)
{
    unsigned usual = usual_file_bytes(&s->levels), before = atomic_load(&f->file_bytes);
    unsigned bytes = (unsigned)files_rocksdb_target_bytes(s->db, f->handle, usual);

    if (bytes != (before != 0 ? before : usual) && set_option(s, f, "target_file_size_multiplier", bytes > 2 * usual ? 1 : FILE_GROWTH) &&
        set_option(s, f, "target_file_size_base", bytes))
        atomic_store(&f->file_bytes, bytes);
}

static void follow(struct store *s, struct family *f)
{
    unsigned files = (unsigned)levels_files_at_0(s, f), seen = atomic_exchange(&f->level0_seen, files);
    unsigned near = files_for(s->levels.least) / 2;

    if (files < near) /* no compaction is near */
        return;
    if (s->levels.most > s->levels.least)
        choose_trigger(s, f);
    if (seen < near || seen > files) /* only once between two compactions, because it lists all files */
        choose_file_size(s, f);
}

/* The choice applies to compactions that start later, not to a running one. */
static void choose_threads(struct store *s)
{
    unsigned threads = s->levels.threads_most > 1 && store_behind(s) >= SPLIT_BEHIND ? s->levels.threads_most : 1;
    char *error;

    if (threads == atomic_load(&s->levels.threads))
        return;
    error = files_rocksdb_split_compactions(s->db, threads);
    if (error == NULL) /* else the next flush tries again */
        atomic_store(&s->levels.threads, threads);
    rocksdb_free(error);
}

void levels_balance(struct store *s)
{
    bool is_shallow = true;

    for (unsigned uid = 0; uid < atomic_load(&s->families_end); uid++) {
        struct family *f = family_use(s, uid);

        if (f == NULL)
            continue;
        follow(s, f);
        is_shallow = is_shallow && (atomic_load(&f->level0_seen) == 0 || store_is_empty_below(s, f, 1));
        family_unuse(f);
    }
    atomic_store(&s->levels.is_shallow, is_shallow);
    choose_threads(s);
}

/* ---- Figures ---- */

unsigned store_behind(struct store *s)
{
    uint64_t most = 0;

    pthread_mutex_lock(&s->lock);
    for (unsigned uid = 0; uid < atomic_load(&s->families_end); uid++) {
        struct family *f = atomic_load(&s->families[uid]);
        uint64_t bytes = 0, behind;

        if (f == NULL)
            continue;
        behind = levels_files_at_0(s, f) * 100 / trigger_of(s, f);
        (void)rocksdb_property_int_cf(s->db, f->handle, "rocksdb.estimate-pending-compaction-bytes", &bytes);
        bytes = bytes * 100 / (s->levels.most * LEVELS_BEHIND);
        most = behind > most ? behind : most;
        most = bytes > most ? bytes : most;
    }
    pthread_mutex_unlock(&s->lock);
    return most < UINT32_MAX ? (unsigned)most : UINT32_MAX;
}

static void add_levels(struct store *s, const struct family *f, struct store_level out[STORE_LEVELS])
{
    rocksdb_column_family_metadata_t *metadata = rocksdb_get_column_family_metadata_cf(s->db, f->handle);
    size_t count = rocksdb_column_family_metadata_get_level_count(metadata);

    for (size_t i = 0; i < count && i < STORE_LEVELS; i++) {
        rocksdb_level_metadata_t *level = rocksdb_column_family_metadata_get_level_metadata(metadata, i);

        out[i].files += rocksdb_level_metadata_get_file_count(level);
        out[i].bytes += rocksdb_level_metadata_get_size(level);
        rocksdb_level_metadata_destroy(level);
    }
    rocksdb_column_family_metadata_destroy(metadata);
}

void store_levels(struct store *s, struct store_level out[STORE_LEVELS])
{
    unsigned end = atomic_load(&s->families_end);

    memset(out, 0, STORE_LEVELS * sizeof *out);
    pthread_mutex_lock(&s->lock); /* as in store_property */
    for (unsigned uid = 0; uid < end; uid++) {
        const struct family *f = atomic_load(&s->families[uid]);

        if (f != NULL)
            add_levels(s, f, out);
    }
    pthread_mutex_unlock(&s->lock);
}
