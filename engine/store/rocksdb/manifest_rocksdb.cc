/*
 * manifest_rocksdb.cc - see manifest_rocksdb.h.
 *
 * (1) After a failed change RocksDB deletes the new files of that change. If the next open can read the record that names them, it would
 *     fail. So the process ends instead, which keeps both the old files and the new ones.
 * (2) After a failed switch to a new manifest, RocksDB before 9.5 takes the old one for obsolete although CURRENT still names it.
 *     That deletion is refused.
 */
#include "engine/store/rocksdb/manifest_rocksdb.h"

#include "engine/store/rocksdb/rocksdb_structs.h"

extern "C" {
#include "base/log.h"
}

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <cstdlib>
#include <memory>
#include <string>
#include <utility>

namespace
{

std::string name_of(const std::string &path)
{
    return path.substr(path.rfind('/') + 1);
}

bool is_manifest(const std::string &path)
{
    return name_of(path).rfind("MANIFEST-", 0) == 0;
}

void end_on_failure(const rocksdb::IOStatus &status)
{
    if (status.ok())
        return;
    log_event(LOG_WARNING, "store_manifest_failed error=\"%s\"", status.ToString().c_str());
    abort();
}

class ManifestFile : public rocksdb::FSWritableFileOwnerWrapper
{
  public:
    using FSWritableFileOwnerWrapper::FSWritableFileOwnerWrapper;

    using FSWritableFileOwnerWrapper::Append;
    rocksdb::IOStatus Append(const rocksdb::Slice &data, const rocksdb::IOOptions &options, rocksdb::IODebugContext *debug) override
    {
        rocksdb::IOStatus status = checked(FSWritableFileOwnerWrapper::Append(data, options, debug));

        has_unsynced_records |= status.ok();
        return status;
    }

    rocksdb::IOStatus Sync(const rocksdb::IOOptions &options, rocksdb::IODebugContext *debug) override
    {
        rocksdb::IOStatus status = checked(FSWritableFileOwnerWrapper::Sync(options, debug));

        is_in_use |= status.ok();
        has_unsynced_records = false;
        return status;
    }

  private:
    rocksdb::IOStatus checked(rocksdb::IOStatus status) const
    {
        if (is_in_use && has_unsynced_records)
            end_on_failure(status);
        return status;
    }

    bool is_in_use = false; /* CURRENT names a manifest only after its first sync */
    bool has_unsynced_records = false;
};

class ManifestFolder : public rocksdb::FSDirectoryWrapper
{
  public:
    using FSDirectoryWrapper::FSDirectoryWrapper;

    rocksdb::IOStatus FsyncWithDirOptions(const rocksdb::IOOptions &options, rocksdb::IODebugContext *debug,
                                          const rocksdb::DirFsyncOptions &why) override
    {
        rocksdb::IOStatus status = FSDirectoryWrapper::FsyncWithDirOptions(options, debug, why);

        if (name_of(why.renamed_new_name) == "CURRENT")
            end_on_failure(status);
        return status;
    }
};

class ManifestGuard : public rocksdb::FileSystemWrapper
{
  public:
    using FileSystemWrapper::FileSystemWrapper;

    const char *Name() const override
    {
        return "ManifestGuard";
    }

    rocksdb::IOStatus NewWritableFile(const std::string &path, const rocksdb::FileOptions &options,
                                      std::unique_ptr<rocksdb::FSWritableFile> *out, rocksdb::IODebugContext *debug) override
    {
        rocksdb::IOStatus status = FileSystemWrapper::NewWritableFile(path, options, out, debug);

        if (status.ok() && is_manifest(path))
            *out = std::make_unique<ManifestFile>(std::move(*out));
        return status;
    }

    rocksdb::IOStatus NewDirectory(const std::string &path, const rocksdb::IOOptions &options, std::unique_ptr<rocksdb::FSDirectory> *out,
                                   rocksdb::IODebugContext *debug) override
    {
        rocksdb::IOStatus status = FileSystemWrapper::NewDirectory(path, options, out, debug);

        if (status.ok())
            *out = std::make_unique<ManifestFolder>(std::move(*out));
        return status;
    }

    rocksdb::IOStatus DeleteFile(const std::string &path, const rocksdb::IOOptions &options, rocksdb::IODebugContext *debug) override
    {
        if (is_manifest(path) && may_be_current(path))
            return rocksdb::IOStatus::IOError("CURRENT may still name " + path);
        return FileSystemWrapper::DeleteFile(path, options, debug);
    }

  private:
    bool may_be_current(const std::string &path)
    {
        std::string text;
        const rocksdb::IOStatus status = rocksdb::ReadFileToString(target(), path.substr(0, path.rfind('/')) + "/CURRENT", &text);

        return status.ok() ? text == name_of(path) + "\n" : !status.IsPathNotFound();
    }
};

} /* namespace */

extern "C" void manifest_rocksdb_protect(rocksdb_options_t *options)
{
    static std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(std::make_shared<ManifestGuard>(options->rep.env->GetFileSystem()));

    options->rep.env = env.get();
}
