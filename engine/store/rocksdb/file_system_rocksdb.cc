/*
 * file_system_rocksdb.cc - the file system and the table factory through which RocksDB opens, reads and writes its files.
 */
#include "engine/store/rocksdb/file_system_rocksdb.h"

#include "engine/store/rocksdb/heap_rocksdb.h"
#include "engine/store/rocksdb/holes.h"
#include "engine/store/rocksdb/info_log_rocksdb.h"
#include "engine/store/rocksdb/manifest_rocksdb.h"
#include "engine/store/rocksdb/read_watch.h"
#include "engine/store/rocksdb/rocksdb_structs.h"
#include "engine/store/rocksdb/table_file.h"
#include "engine/store/rocksdb/watched_file.h"

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/table.h>
#include <rocksdb/version.h>

#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <memory>
#include <string>
#include <utility>

#define WITHOUT_OPTION_FILES (ROCKSDB_MAJOR < 10 || (ROCKSDB_MAJOR == 10 && ROCKSDB_MINOR < 2)) /* later ones need them */

namespace
{

/* See cursor.c. The build refuses the later versions that have this fault. */
constexpr bool ITERATORS_DROP_ERRORS = ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR <= 800;

constexpr bool INTAKE_DROPS_ERRORS = ROCKSDB_MAJOR < 9; /* see file_system_begin_intake */

thread_local size_t import_files_left;       /* file_system_expect_import */
thread_local const char *intake_prefix;      /* of the paths of new files, until the first one is opened */
thread_local struct read_watch intake_watch; /* in force while its is_for_new_files is set */
thread_local struct read_watch *watch_before_intake;

/* Starts the watch at the first new file. Before that, this thread may read the footers of other files, which would look like damage. */
void watch_intake_from(const std::string &name)
{
    if (intake_prefix == nullptr || name.rfind(intake_prefix, 0) != 0)
        return;
    intake_prefix = nullptr;
    intake_watch.is_for_new_files = true;
    watch_before_intake = read_watch_set(&intake_watch);
}

bool may_wait()
{
    return !table_file_is_near() && !read_watch_refuses();
}

template <class Status>
Status noted(Status status)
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
class TableFile : public rocksdb::FSRandomAccessFile
{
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
        const block_read block = {file, name.c_str(), offset, size, (size_t)got, to};

        if (got == TABLE_FILE_COLD)
            return not_near();
        read_watch_require(&block, got == TABLE_FILE_FAILED ? errno : 0);
        if (got == TABLE_FILE_FAILED)
            return noted(rocksdb::IOStatus::IOError("read " + name, strerror(errno)));
        holes_fill(name.c_str(), offset, (size_t)got, to);
        if (ITERATORS_DROP_ERRORS)
            read_watch_verify(&block);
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

/* Stands in for a file that a cursor could not open, so that the failure reaches Tables::NewTableReader. It is never read. */
class UnopenedFile : public rocksdb::FSRandomAccessFile
{
  public:
    rocksdb::IOStatus Read(uint64_t, size_t, const rocksdb::IOOptions &, rocksdb::Slice *, char *, rocksdb::IODebugContext *) const override
    {
        return rocksdb::IOStatus::IOError("the file is not open");
    }
};

class Files : public rocksdb::FileSystemWrapper
{
  public:
    using FileSystemWrapper::FileSystemWrapper;

    const char *Name() const override
    {
        return "Files";
    }

    rocksdb::IOStatus NewRandomAccessFile(const std::string &name, const rocksdb::FileOptions &options,
                                          std::unique_ptr<rocksdb::FSRandomAccessFile> *out, rocksdb::IODebugContext *debug) override
    {
        rocksdb::IOStatus status = may_wait() ? noted(open_table(name, options, out, debug)) : not_near();

        watch_intake_from(name);
        if (status.ok() || !read_watch_has_failed())
            return status;
        *out = std::make_unique<UnopenedFile>();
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

        if (status.ok())
            *out = std::make_unique<WatchedFile>(std::move(*out));
        return status.ok() && import_files_left > 0 ? sync_folder_of(name, debug) : status; /* a copy, where there are no links */
    }

    rocksdb::IOStatus NewLogger(const std::string &name, const rocksdb::IOOptions &, std::shared_ptr<rocksdb::Logger> *out,
                                rocksdb::IODebugContext *) override
    {
        return info_log_open(name, out);
    }

    rocksdb::IOStatus LinkFile(const std::string &from, const std::string &to, const rocksdb::IOOptions &options,
                               rocksdb::IODebugContext *debug) override
    {
        const rocksdb::IOStatus status = FileSystemWrapper::LinkFile(from, to, options, debug);

        file_system_end_intake(); /* RocksDB has read the key ranges of all new files, and it reports later errors */
        return status.ok() && import_files_left > 0 && --import_files_left == 0 ? sync_folder_of(to, debug) : status;
    }

  private:
    rocksdb::IOStatus open_table(const std::string &name, const rocksdb::FileOptions &options,
                                 std::unique_ptr<rocksdb::FSRandomAccessFile> *out, rocksdb::IODebugContext *debug)
    {
        const int fd = options.use_mmap_reads || options.use_direct_reads ? -1 : open(name.c_str(), O_RDONLY | O_CLOEXEC);

        if (fd < 0)
            return FileSystemWrapper::NewRandomAccessFile(name, options, out, debug); /* which says what is wrong */
        *out = std::make_unique<TableFile>(name, fd);
        return rocksdb::IOStatus::OK();
    }

    rocksdb::IOStatus sync_folder_of(const std::string &name, rocksdb::IODebugContext *debug)
    {
        std::unique_ptr<rocksdb::FSDirectory> folder;
        const rocksdb::IOStatus status = NewDirectory(name.substr(0, name.rfind('/')), rocksdb::IOOptions(), &folder, debug);

        return status.ok() ? folder->Fsync(rocksdb::IOOptions(), debug) : status;
    }
};

/*
 * If a new iterator cannot open a file of level 0, RocksDB before 9.5 gives that file the range deletions of the previous one, and later
 * frees them twice. It does not if the iterator's options say to ignore range deletions, which it checks after each open. The options
 * belong to this iterator alone, and its cursor shows no row after a failure.
 */
void prevent_double_free(const rocksdb::ReadOptions &read)
{
#if !ROCKSDB_AT_LEAST(9, 5)
    const_cast<rocksdb::ReadOptions &>(read).ignore_range_deletions = true;
#else
    (void)read;
#endif
}

/* Writes each file by one of two factories. Either reads both kinds: a file says how it was made. */
class Tables : public rocksdb::TableFactory
{
  public:
    Tables(const std::shared_ptr<TableFactory> &whole, file_system_wanted *wanted, const void *context)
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
        rocksdb::Status status = rocksdb::Status::Incomplete();

        if (!read_watch_has_failed()) {
            struct read_watch *const watch = read_watch_set(nullptr); /* the footer is not a block, and has no checksum to verify */

            heap_rocksdb_set_lasting(true); /* the index and the filter */
            status = whole->NewTableReader(read, options, std::move(file), size, out, prefetch);
            heap_rocksdb_set_lasting(false);
            read_watch_set(watch);
        }
        if (!noted(status).ok() && read_watch_has_failed())
            prevent_double_free(read);
        return status;
    }

    rocksdb::TableBuilder *NewTableBuilder(const rocksdb::TableBuilderOptions &options, rocksdb::WritableFileWriter *file) const override
    {
        return (wanted(context) ? partitioned : whole)->NewTableBuilder(options, file);
    }

  private:
    std::shared_ptr<TableFactory> whole, partitioned;
    file_system_wanted *const wanted;
    const void *const context;
};

} /* namespace */

extern "C" void file_system_partition_when(rocksdb_options_t *options, file_system_wanted *wanted, const void *context)
{
    options->rep.table_factory = std::make_shared<Tables>(options->rep.table_factory, wanted, context);
}

extern "C" void file_system_install(rocksdb_options_t *options)
{
    static std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(std::make_shared<Files>(rocksdb::FileSystem::Default()));

    options->rep.env = env.get();
    manifest_rocksdb_protect(options);
#if WITHOUT_OPTION_FILES
    options->rep.fail_if_options_file_error = false;
#endif
}

extern "C" void file_system_expect_import(size_t files)
{
    import_files_left = files;
}

extern "C" void file_system_begin_intake(const char *path)
{
    intake_prefix = INTAKE_DROPS_ERRORS ? path : nullptr;
}

extern "C" void file_system_end_intake(void)
{
    if (intake_watch.is_for_new_files)
        read_watch_set(watch_before_intake);
    intake_watch.is_for_new_files = false;
    intake_prefix = nullptr;
}
