/*
 * watched_file.h - a file that RocksDB writes, with each operation between two marks of base/progress.h. For C++ only.
 */
#ifndef CAIRN_ENGINE_STORE_ROCKSDB_WATCHED_FILE_H
#define CAIRN_ENGINE_STORE_ROCKSDB_WATCHED_FILE_H
#ifdef __cplusplus

extern "C" {
#include "base/progress.h"
}

#include <rocksdb/file_system.h>

#include <utility>

class WatchedFile : public rocksdb::FSWritableFileOwnerWrapper
{
  public:
    using FSWritableFileOwnerWrapper::FSWritableFileOwnerWrapper;

    using FSWritableFileOwnerWrapper::Append;
    rocksdb::IOStatus Append(const rocksdb::Slice &data, const rocksdb::IOOptions &options, rocksdb::IODebugContext *debug) override
    {
        unsynced_bytes += data.size();
        progress_begin(PROGRESS_STORE_WRITE, data.size());
        return ended(FSWritableFileOwnerWrapper::Append(data, options, debug));
    }

    rocksdb::IOStatus RangeSync(uint64_t offset, uint64_t size, const rocksdb::IOOptions &options, rocksdb::IODebugContext *debug) override
    {
        progress_begin(PROGRESS_STORE_SYNC, unsynced_bytes);
        return ended(FSWritableFileOwnerWrapper::RangeSync(offset, size, options, debug));
    }

    rocksdb::IOStatus Sync(const rocksdb::IOOptions &options, rocksdb::IODebugContext *debug) override
    {
        progress_begin(PROGRESS_STORE_SYNC, std::exchange(unsynced_bytes, 0));
        return ended(FSWritableFileOwnerWrapper::Sync(options, debug));
    }

  private:
    static rocksdb::IOStatus ended(rocksdb::IOStatus status)
    {
        progress_end();
        return status;
    }

    uint64_t unsynced_bytes = 0;
};

#endif
#endif
