/*
 * damage_rocksdb.cc - background errors, and reading single sorted files beside the open database.
 */
#include "engine/store/rocksdb/damage_rocksdb.h"

#include "engine/store/rocksdb/files_rocksdb.h"
#include "engine/store/rocksdb/rocksdb_structs.h"

#if __has_include(<rocksdb/advanced_cache.h>) // RocksDB 8 has moved the class Cache there
#include <rocksdb/advanced_cache.h>
#endif
#include <rocksdb/cache.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/listener.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <fcntl.h>
#include <memory>
#include <string>
#include <unistd.h>
#include <vector>

namespace {

constexpr size_t PAGE_BYTES = 4096, READ_BYTES = 1 << 20;

class Listener : public rocksdb::EventListener {
public:
    Listener(damage_rocksdb_listener *listener, void *context) : listener(listener), context(context)
    {
    }

    void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status *error) override
    {
        const std::string text = error->ToString();
        const damage_rocksdb_error report = {text.c_str(), reason == rocksdb::BackgroundErrorReason::kCompaction,
                                             error->IsIOError() && error->severity() >= rocksdb::Status::Severity::kFatalError,
                                             error->IsNoSpace() && error->severity() == rocksdb::Status::Severity::kHardError};

        if (listener(context, &report))
            *error = rocksdb::Status::OK();
        else if (report.stopped_by_full_disk)
            *error = rocksdb::Status(*error, rocksdb::Status::Severity::kFatalError);
    }

    /* RocksDB would resume by flushing the memtables, which may hold rows of transactions that are not in the log yet. */
    void OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason, rocksdb::Status error, bool *auto_recovery) override
    {
        if (error.severity() >= rocksdb::Status::Severity::kHardError)
            *auto_recovery = false;
    }

private:
    damage_rocksdb_listener *const listener;
    void *const context;
};

/* Reads whole pages into aligned memory, as O_DIRECT requires. */
class CheckedFile : public rocksdb::FSRandomAccessFile {
public:
    CheckedFile(int fd, damage_rocksdb_check *check) : fd(fd), check(check)
    {
    }

    ~CheckedFile() override
    {
        close(fd);
    }

    rocksdb::IOStatus Read(uint64_t offset, size_t size, const rocksdb::IOOptions &, rocksdb::Slice *out, char *to,
                           rocksdb::IODebugContext *) const override
    {
        const size_t skip = offset % PAGE_BYTES, wanted = (skip + size + PAGE_BYTES) / PAGE_BYTES * PAGE_BYTES;
        const std::unique_ptr<char, decltype(&free)> pages(static_cast<char *>(aligned_alloc(PAGE_BYTES, wanted)), free);
        const ssize_t got = pages != nullptr ? read_pages(offset - skip, wanted, pages.get()) : -1;

        if (got < 0) {
            check->unreadable |= errno == EIO || errno == EBADMSG || errno == EUCLEAN;
            return rocksdb::IOStatus::IOError("read", strerror(errno));
        }
        size = std::min(size, (size_t)got - std::min(skip, (size_t)got));
        memcpy(to, pages.get() + skip, size);
        *out = rocksdb::Slice(to, size);
        check->cancelled |= check->pace != nullptr && !check->pace(check->context, size);
        if (check->cancelled)
            return rocksdb::IOStatus::IOError("cancelled");
        return rocksdb::IOStatus::OK();
    }

private:
    ssize_t read_pages(uint64_t offset, size_t size, char *to) const
    {
        size_t got = 0;

        while (got < size) {
            const ssize_t n = pread(fd, to + got, size - got, (off_t)(offset + got));
            const int error = errno;

            if (n == 0)
                break;
            if (n > 0) {
                got += (size_t)n;
            } else if (error == EINVAL && (fcntl(fd, F_GETFL) & O_DIRECT) != 0) { /* the file system wants another alignment */
                if (fcntl(fd, F_SETFL, 0) != 0)
                    return -1;
            } else if (error != EINTR) {
                errno = error;
                return -1;
            }
        }
        return (ssize_t)got;
    }

    const int fd;
    damage_rocksdb_check *const check;
};

class CheckedFiles : public rocksdb::FileSystemWrapper {
public:
    explicit CheckedFiles(damage_rocksdb_check *check) : FileSystemWrapper(rocksdb::FileSystem::Default()), check(check)
    {
    }

    const char *Name() const override
    {
        return "CheckedFiles";
    }

    rocksdb::IOStatus NewRandomAccessFile(const std::string &name, const rocksdb::FileOptions &,
                                          std::unique_ptr<rocksdb::FSRandomAccessFile> *out, rocksdb::IODebugContext *) override
    {
        int fd = check->from_disk ? open(name.c_str(), O_RDONLY | O_CLOEXEC | O_DIRECT) : -1;

        if (fd < 0)
            fd = open(name.c_str(), O_RDONLY | O_CLOEXEC);
        if (fd < 0)
            return rocksdb::IOStatus::IOError("open " + name, strerror(errno));
        *out = std::make_unique<CheckedFile>(fd, check);
        return rocksdb::IOStatus::OK();
    }

private:
    damage_rocksdb_check *const check;
};

/* A reader with these options shares no cached block with the database. */
rocksdb::Options reader_options(rocksdb::Env *env)
{
    rocksdb::Options options;

    options.env = env;
    return options;
}

} /* namespace */

extern "C" void damage_rocksdb_listen(rocksdb_options_t *options, damage_rocksdb_listener *listener, void *context)
{
    options->rep.listeners.push_back(std::make_shared<Listener>(listener, context));
}

extern "C" char *damage_rocksdb_verify(const char *path, struct damage_rocksdb_check *check)
{
    const std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(std::make_shared<CheckedFiles>(check));
    rocksdb::SstFileReader reader(reader_options(env.get()));
    rocksdb::ReadOptions read;
    rocksdb::Status status = reader.Open(path);

    read.readahead_size = READ_BYTES;
    read.fill_cache = false;
    if (status.ok())
        status = reader.VerifyChecksum(read);
    else
        check->unreadable |= access(path, F_OK) != 0 && errno == ENOENT;
    return text_of(status);
}

extern "C" char *damage_rocksdb_verify_manifest(const char *dir)
{
    std::vector<std::string> families;

    return text_of(rocksdb::DB::ListColumnFamilies(rocksdb::DBOptions(), dir, &families));
}

extern "C" char *damage_rocksdb_walk(const rocksdb_options_t *options, const char *path, const char *from, size_t from_size,
                                     uint64_t *data_bytes, damage_rocksdb_row *each, void *context)
{
    rocksdb::SstFileReader reader(reader_options(options->rep.env));
    rocksdb::ReadOptions read;
    const rocksdb::Status status = reader.Open(path);

    if (!status.ok())
        return text_of(status);
    *data_bytes = reader.GetTableProperties()->data_size;
    read.readahead_size = READ_BYTES;
    read.fill_cache = false;

    const std::unique_ptr<rocksdb::Iterator> rows(reader.NewIterator(read));
    for (rows->Seek(rocksdb::Slice(from, from_size)); rows->Valid(); rows->Next())
        each(context, rows->key().data(), rows->key().size());
    return text_of(rows->status());
}

extern "C" void damage_rocksdb_forget_blocks(const rocksdb_options_t *options)
{
    options->rep.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>()->block_cache->EraseUnRefEntries();
}

extern "C" char *damage_rocksdb_rewrite(rocksdb_t *db, rocksdb_column_family_handle_t *family, const char *path, int level)
{
    rocksdb::CompactionOptions options;

    options.compression = rocksdb::kDisableCompressionOption; /* that of the level */
    options.output_file_size_limit = files_rocksdb_target_bytes(db, family, 64 << 20);
    return text_of(db->rep->CompactFiles(options, family->rep, {path}, level));
}
