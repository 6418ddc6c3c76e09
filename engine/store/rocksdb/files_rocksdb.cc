/*
 * files_rocksdb.cc - the files of a family and a family of files, by RocksDB's C++ interface.
 */
#include "engine/store/rocksdb/files_rocksdb.h"

#include "engine/store/rocksdb/file_system_rocksdb.h"
#include "engine/store/rocksdb/rocksdb_structs.h"

#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/metadata.h>
#include <rocksdb/options.h>
#include <rocksdb/perf_context.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/statistics.h>
#include <rocksdb/table_properties.h>
#include <rocksdb/version.h>

#include <memory>
#include <string>
#include <vector>

extern "C" char *files_rocksdb_list(rocksdb_t *db, rocksdb_column_family_handle_t *family, files_rocksdb_each *each,
                                    void *context, bool *ranges)
{
    rocksdb::ColumnFamilyMetaData metadata;
    rocksdb::TablePropertiesCollection properties;
    rocksdb::Status status = db->rep->GetPropertiesOfAllTables(family->rep, &properties);

    if (!status.ok())
        return text_of(status);
    *ranges = false;
    for (const auto &table : properties)
        *ranges |= table.second->num_range_deletions > 0;
    db->rep->GetColumnFamilyMetaData(family->rep, &metadata);
    for (const auto &level : metadata.levels)
        for (const auto &file : level.files) {
            struct files_rocksdb out = {};

            out.name = file.relative_filename.c_str();
            out.level = level.level;
            out.bytes = file.size;
            out.smallest_seqno = file.smallest_seqno;
            out.largest_seqno = file.largest_seqno;
            each(context, &out);
        }
    return nullptr;
}

/*
 * Whether a quarter of the data is in files whose keys are too long for this size. The filter of a new file takes memory for each row, so a
 * few long keys among many short rows are no reason for larger files.
 */
static bool needs_larger_files(const rocksdb::ColumnFamilyMetaData &metadata, uint64_t file_bytes)
{
    constexpr uint64_t FILE_PER_KEY_BYTE = 512, FILE_ROWS_MAX = 256 << 10;
    uint64_t long_bytes = 0, rows = 0;

    for (const auto &level : metadata.levels)
        for (const auto &file : level.files) {
            rows += file.num_entries;
            if ((file.smallestkey.size() + file.largestkey.size()) * FILE_PER_KEY_BYTE > file_bytes)
                long_bytes += file.size;
        }
    return long_bytes > metadata.size / 4 && rows / (metadata.size / file_bytes + 1) <= FILE_ROWS_MAX;
}

extern "C" uint64_t files_rocksdb_target_bytes(rocksdb_t *db, rocksdb_column_family_handle_t *family, uint64_t usual)
{
    constexpr uint64_t FILE_BYTES_MAX = 256 << 20;
    rocksdb::ColumnFamilyMetaData metadata;
    uint64_t bytes = usual;

    db->rep->GetColumnFamilyMetaData(family->rep, &metadata);
    while (2 * bytes <= FILE_BYTES_MAX && needs_larger_files(metadata, bytes))
        bytes *= 2;
    return bytes;
}

extern "C" char *files_rocksdb_live(rocksdb_t *db, files_rocksdb_name *each, void *context, uint64_t *manifest_bytes)
{
    std::vector<std::string> names;
    rocksdb::Status status = db->rep->GetLiveFiles(names, manifest_bytes, false);

    for (const auto &name : names)
        each(context, name.c_str() + (name[0] == '/'));
    return text_of(status);
}

extern "C" char *files_rocksdb_identity(rocksdb_t *db, files_rocksdb_name *each, void *context)
{
    std::string identity;
    rocksdb::Status status = db->rep->GetDbIdentity(identity);

    each(context, identity.c_str());
    return text_of(status);
}

extern "C" bool files_rocksdb_has_epochs(void)
{
    return ROCKSDB_AT_LEAST(7, 10);
}

extern "C" char *files_rocksdb_import(rocksdb_t *db, const rocksdb_options_t *options, const char *name, const char *dir,
                                      const struct files_rocksdb *files, size_t count,
                                      rocksdb_column_family_handle_t **out)
{
    rocksdb::ExportImportFilesMetaData metadata;
    rocksdb::ImportColumnFamilyOptions how;
    rocksdb::ColumnFamilyHandle *handle = nullptr;

    how.move_files = true;
    metadata.db_comparator_name = rocksdb::BytewiseComparator()->Name();
    for (size_t i = 0; i < count; i++) {
        rocksdb::LiveFileMetaData file;

        file.column_family_name = name;
        file.level = files[i].level;
        file.relative_filename = files[i].name;
        file.name = std::string("/") + files[i].name;
        file.directory = file.db_path = dir;
        file.size = files[i].bytes;
        file.smallest_seqno = files[i].smallest_seqno;
        file.largest_seqno = files[i].largest_seqno;
#if ROCKSDB_AT_LEAST(7, 10)
        file.epoch_number = count - i; /* only the order of these numbers matters */
#endif
        metadata.files.push_back(file);
    }
    file_system_expect_import(count);
    file_system_begin_intake(dir);
    rocksdb::Status status =
        db->rep->CreateColumnFamilyWithImport(rocksdb::ColumnFamilyOptions(options->rep), name, how, metadata, &handle);
    file_system_end_intake();
    file_system_expect_import(0);
    if (!status.ok())
        return text_of(status);
    *out = new rocksdb_column_family_handle_t();
    (*out)->rep = handle;
    return nullptr;
}

extern "C" char *files_rocksdb_delete_again(rocksdb_t *db)
{
#if ROCKSDB_MAJOR < 9
    return text_of(db->rep->EnableFileDeletions(false));
#else
    return text_of(db->rep->EnableFileDeletions());
#endif
}

extern "C" rocksdb_sstfilewriter_t *files_rocksdb_sst_writer(const rocksdb_options_t *options)
{
    const rocksdb::EnvOptions writing(options->rep); /* with bytes_per_sync, so that reads do not wait behind a whole file */
    const bool invalidate_page_cache = false;

    return new rocksdb_sstfilewriter_t{new rocksdb::SstFileWriter(writing, options->rep, nullptr, invalidate_page_cache)};
}

extern "C" void files_rocksdb_flush_at_once(rocksdb_flushoptions_t *options)
{
    options->rep.allow_write_stall = true;
}

extern "C" bool files_rocksdb_metadata(const char *path, struct files_rocksdb_metadata *out)
{
    rocksdb::SstFileReader reader{rocksdb::Options()};

    if (!reader.Open(path).ok())
        return false;

    const std::shared_ptr<const rocksdb::TableProperties> properties = reader.GetTableProperties();

    out->bytes = properties->index_size + properties->filter_size;
    out->partitioned = properties->index_partitions > 0;
    return true;
}

extern "C" uint64_t files_rocksdb_deleted_passed(void)
{
    return rocksdb::get_perf_context()->internal_delete_skipped_count;
}

/* The files of a level with rows in the range; *last: the last level that has any. */
static std::vector<std::string> files_of(rocksdb_t *db, rocksdb_column_family_handle_t *family, int level, const std::string &from,
                                         const std::string &to, int *last)
{
    rocksdb::ColumnFamilyMetaData metadata;
    std::vector<std::string> names;

    db->rep->GetColumnFamilyMetaData(family->rep, &metadata);
    *last = 0;
    for (const auto &l : metadata.levels)
        for (const auto &file : l.files) {
            *last = l.level;
            if (l.level == level && file.smallestkey < to && file.largestkey >= from)
                names.push_back(file.name);
        }
    return names;
}

static rocksdb::CompactionOptions compaction_options(rocksdb_t *db, rocksdb_column_family_handle_t *family)
{
    rocksdb::CompactionOptions options;

    options.compression = rocksdb::kDisableCompressionOption; /* that of the level */
    options.max_subcompactions = 1;                           /* no writer waits for it */
    options.output_file_size_limit = files_rocksdb_target_bytes(db, family, 64 << 20);
    return options;
}

extern "C" char *files_rocksdb_split_compactions(rocksdb_t *db, unsigned threads)
{
    return text_of(db->rep->SetDBOptions({{"max_subcompactions", std::to_string(threads)}}));
}

extern "C" char *files_rocksdb_merge(rocksdb_t *db, rocksdb_column_family_handle_t *family)
{
    rocksdb::ColumnFamilyMetaData metadata;
    std::vector<std::string> names;

    db->rep->GetColumnFamilyMetaData(family->rep, &metadata);
    for (const auto &file : metadata.levels[0].files)
        names.push_back(file.name);
    return names.empty() ? nullptr : text_of(db->rep->CompactFiles(compaction_options(db, family), family->rep, names, 1));
}

extern "C" char *files_rocksdb_compact(rocksdb_t *db, rocksdb_column_family_handle_t *family, const char *from, size_t from_size,
                                       const char *to, size_t to_size)
{
    const std::string lower(from, from_size), upper(to, to_size);
    const rocksdb::CompactionOptions options = compaction_options(db, family);
    rocksdb::Status status;

    for (int level = 0, last = 0; status.ok() && level <= last; level++) {
        std::vector<std::string> names = files_of(db, family, level, lower, upper, &last);
        int target = level < last ? level + 1 : level == 0 ? 1 : level;

        if (names.empty())
            continue;
        status = db->rep->CompactFiles(options, family->rep, names, target);
        if (level == target || level == 0 && last == 0)
            break;
    }
    return text_of(status);
}

extern "C" void files_rocksdb_count(rocksdb_options_t *options)
{
    options->rep.statistics = rocksdb::CreateDBStatistics();
    options->rep.statistics->set_stats_level(rocksdb::StatsLevel::kExceptHistogramOrTimers);
}

extern "C" void files_rocksdb_counts(const rocksdb_options_t *options, struct files_rocksdb_counts *out)
{
    const rocksdb::Statistics &s = *options->rep.statistics;

    out->cache_hits = s.getTickerCount(rocksdb::BLOCK_CACHE_HIT);
    out->cache_misses = s.getTickerCount(rocksdb::BLOCK_CACHE_MISS);
    out->flushed_bytes = s.getTickerCount(rocksdb::FLUSH_WRITE_BYTES);
    out->compaction_read_bytes = s.getTickerCount(rocksdb::COMPACT_READ_BYTES);
    out->seeks = s.getTickerCount(rocksdb::NUMBER_DB_SEEK);
    out->filters_in_vain = s.getTickerCount(rocksdb::BLOOM_FILTER_USEFUL);
    out->compaction_written_bytes = s.getTickerCount(rocksdb::COMPACT_WRITE_BYTES);
}
