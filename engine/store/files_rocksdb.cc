/*
 * files_rocksdb.cc - the files of a family and a family of files, by RocksDB's C++ interface.
 */
#include "engine/store/files_rocksdb.h"

#include "engine/store/holes.h"
#include "engine/store/read_watch.h"
#include "engine/store/rocksdb_structs.h"
#include "engine/store/table_file.h"

#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/metadata.h>
#include <rocksdb/options.h>
#include <rocksdb/perf_context.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/statistics.h>
#include <rocksdb/table.h>
#include <rocksdb/table_properties.h>
#include <rocksdb/version.h>

#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <memory>
#include <string>
#include <utility>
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

/*
 * An import names its files in the manifest without syncing the folder that they were linked into. After a power cut the database would
 * not open. So class Files syncs the folder, when the import on this thread has linked its last file.
 */
static thread_local size_t import_files_left;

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
        metadata.files.push_back(file);
    }
    import_files_left = count;
    rocksdb::Status status =
        db->rep->CreateColumnFamilyWithImport(rocksdb::ColumnFamilyOptions(options->rep), name, how, metadata, &handle);
    import_files_left = 0;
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

extern "C" void files_rocksdb_leave_seqno(rocksdb_ingestexternalfileoptions_t *options)
{
    options->rep.write_global_seqno = false;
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

#define WITHOUT_OPTION_FILES (ROCKSDB_MAJOR < 10 || (ROCKSDB_MAJOR == 10 && ROCKSDB_MINOR < 2)) /* later ones need them */

namespace {

/* See cursor.c. The build refuses the later versions that have this fault. */
constexpr bool ITERATORS_DROP_ERRORS = ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR <= 800;

bool may_wait()
{
    return !table_file_is_near() && !read_watch_refuses();
}

template <class Status> Status noted(Status status)
{
    if (!status.ok() && read_watch_wants_failure())
        read_watch_note_failure(text_of(status));
    return status;
}

rocksdb::IOStatus not_near()
{
    return noted(rocksdb::status_to_io_status(rocksdb::Status::Incomplete()));
}

/* As RocksDB's own, but for a thread that must not wait. */
class TableFile : public rocksdb::FSRandomAccessFile {
public:
    TableFile(const std::string &name, int fd) : name(name), fd(fd), file(table_file_new(fd))
    {
    }

    ~TableFile() override
    {
        table_file_unref(file);
    }

    rocksdb::IOStatus Read(uint64_t offset, size_t size, const rocksdb::IOOptions &, rocksdb::Slice *out, char *to,
                           rocksdb::IODebugContext *) const override
    {
        const ssize_t got = read_watch_read(file, offset, size, to);

        if (got == TABLE_FILE_COLD)
            return not_near();
        if (got == TABLE_FILE_FAILED)
            return noted(rocksdb::IOStatus::IOError("read " + name, strerror(errno)));
        holes_fill(name.c_str(), offset, (size_t)got, to);
        if (ITERATORS_DROP_ERRORS) {
            const block_read block = {file, name.c_str(), offset, size, (size_t)got, to};

            read_watch_verify(&block);
        }
        *out = rocksdb::Slice(to, (size_t)got);
        return rocksdb::IOStatus::OK();
    }

    rocksdb::IOStatus Prefetch(uint64_t offset, size_t size, const rocksdb::IOOptions &, rocksdb::IODebugContext *) override
    {
        if (may_wait() && readahead(fd, (off_t)offset, size) != 0)
            return rocksdb::IOStatus::IOError("read ahead " + name, strerror(errno));
        return rocksdb::IOStatus::OK();
    }

    void Hint(AccessPattern pattern) override
    {
        static const int advice[] = {POSIX_FADV_NORMAL, POSIX_FADV_RANDOM, POSIX_FADV_SEQUENTIAL, POSIX_FADV_WILLNEED, POSIX_FADV_DONTNEED};

        (void)posix_fadvise(fd, 0, 0, advice[pattern]);
    }

    rocksdb::IOStatus InvalidateCache(size_t offset, size_t size) override
    {
        (void)posix_fadvise(fd, (off_t)offset, (off_t)size, POSIX_FADV_DONTNEED);
        return rocksdb::IOStatus::OK();
    }

private:
    const std::string name;
    const int fd; /* `file` closes it */
    struct table_file *const file;
};

class Files : public rocksdb::FileSystemWrapper {
public:
    using FileSystemWrapper::FileSystemWrapper;

    const char *Name() const override
    {
        return "Files";
    }

    rocksdb::IOStatus NewRandomAccessFile(const std::string &name, const rocksdb::FileOptions &options,
                                          std::unique_ptr<rocksdb::FSRandomAccessFile> *out, rocksdb::IODebugContext *debug) override
    {
        int fd;

        if (!may_wait())
            return not_near();
        if (options.use_mmap_reads || options.use_direct_reads || (fd = open(name.c_str(), O_RDONLY | O_CLOEXEC)) < 0)
            return noted(FileSystemWrapper::NewRandomAccessFile(name, options, out, debug)); /* which says what is wrong */
        out->reset(new TableFile(name, fd));
        return rocksdb::IOStatus::OK();
    }

    rocksdb::IOStatus NewWritableFile(const std::string &name, const rocksdb::FileOptions &options,
                                      std::unique_ptr<rocksdb::FSWritableFile> *out, rocksdb::IODebugContext *debug) override
    {
#if WITHOUT_OPTION_FILES
        if (name.find("/OPTIONS-", name.rfind('/')) != std::string::npos)
            return rocksdb::IOStatus::NotSupported("not kept");
#endif
        const rocksdb::IOStatus status = FileSystemWrapper::NewWritableFile(name, options, out, debug);

        return status.ok() && import_files_left > 0 ? sync_folder_of(name, debug) : status; /* a copy, where there are no links */
    }

    rocksdb::IOStatus LinkFile(const std::string &from, const std::string &to, const rocksdb::IOOptions &options,
                               rocksdb::IODebugContext *debug) override
    {
        const rocksdb::IOStatus status = FileSystemWrapper::LinkFile(from, to, options, debug);

        return status.ok() && import_files_left > 0 && --import_files_left == 0 ? sync_folder_of(to, debug) : status;
    }

private:
    rocksdb::IOStatus sync_folder_of(const std::string &name, rocksdb::IODebugContext *debug)
    {
        std::unique_ptr<rocksdb::FSDirectory> folder;
        const rocksdb::IOStatus status = NewDirectory(name.substr(0, name.rfind('/')), rocksdb::IOOptions(), &folder, debug);

        return status.ok() ? folder->Fsync(rocksdb::IOOptions(), debug) : status;
    }
};

/* Writes each file by one of two factories. Either reads both kinds: a file says how it was made. */
class Tables : public rocksdb::TableFactory {
public:
    Tables(const std::shared_ptr<TableFactory> &whole, files_rocksdb_wanted *wanted, const void *context)
        : whole(whole), wanted(wanted), context(context)
    {
        rocksdb::BlockBasedTableOptions options = *whole->GetOptions<rocksdb::BlockBasedTableOptions>();

        options.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
        options.partition_filters = true;
        partitioned.reset(rocksdb::NewBlockBasedTableFactory(options));
    }

    const char *Name() const override
    {
        return "Tables";
    }

    const Customizable *Inner() const override
    {
        return whole.get();
    }

    bool IsDeleteRangeSupported() const override
    {
        return true;
    }

    std::unique_ptr<TableFactory> Clone() const /* overrides in later versions only */
    {
        return std::make_unique<Tables>(whole, wanted, context);
    }

    using TableFactory::NewTableReader;
    rocksdb::Status NewTableReader(const rocksdb::ReadOptions &read, const rocksdb::TableReaderOptions &options,
                                   std::unique_ptr<rocksdb::RandomAccessFileReader> &&file, uint64_t size,
                                   std::unique_ptr<rocksdb::TableReader> *out, bool prefetch) const override
    {
        struct read_watch *const watch = read_watch_set(nullptr); /* the footer is not a block, and has no checksum to verify */
        const rocksdb::Status status = whole->NewTableReader(read, options, std::move(file), size, out, prefetch);

        read_watch_set(watch);
        return noted(status);
    }

    rocksdb::TableBuilder *NewTableBuilder(const rocksdb::TableBuilderOptions &options, rocksdb::WritableFileWriter *file) const override
    {
        return (wanted(context) ? partitioned : whole)->NewTableBuilder(options, file);
    }

private:
    std::shared_ptr<TableFactory> whole, partitioned;
    files_rocksdb_wanted *const wanted;
    const void *const context;
};

} /* namespace */

extern "C" void files_rocksdb_partition_when(rocksdb_options_t *options, files_rocksdb_wanted *wanted, const void *context)
{
    options->rep.table_factory = std::make_shared<Tables>(options->rep.table_factory, wanted, context);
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

extern "C" void files_rocksdb_own(rocksdb_options_t *options)
{
    static std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(std::make_shared<Files>(rocksdb::FileSystem::Default()));

    options->rep.env = env.get();
#if WITHOUT_OPTION_FILES
    options->rep.fail_if_options_file_error = false;
#endif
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

static rocksdb::CompactionOptions compaction_options()
{
    rocksdb::CompactionOptions options;

    options.compression = rocksdb::kDisableCompressionOption; /* that of the level */
    options.output_file_size_limit = 64 << 20;                /* as compactions make them by default */
    options.max_subcompactions = 1;                           /* no writer waits for it */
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
    return names.empty() ? nullptr : text_of(db->rep->CompactFiles(compaction_options(), family->rep, names, 1));
}

extern "C" char *files_rocksdb_compact(rocksdb_t *db, rocksdb_column_family_handle_t *family, const char *from, size_t from_size,
                                       const char *to, size_t to_size)
{
    const std::string lower(from, from_size), upper(to, to_size);
    const rocksdb::CompactionOptions options = compaction_options();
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
    out->filters_in_vain = s.getTickerCount(rocksdb::BLOOM_FILTER_USEFUL);
    out->compaction_written_bytes = s.getTickerCount(rocksdb::COMPACT_WRITE_BYTES);
}
