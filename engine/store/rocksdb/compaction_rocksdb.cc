/*
 * compaction_rocksdb.cc - CompactFiles, and the facts about files that choosing them needs.
 */
#include "engine/store/rocksdb/compaction_rocksdb.h"

#include "engine/store/rocksdb/files_rocksdb.h"
#include "engine/store/rocksdb/rocksdb_structs.h"

#include <rocksdb/listener.h>
#include <rocksdb/metadata.h>
#include <rocksdb/sst_partitioner.h>
#include <rocksdb/table_properties.h>

#include <memory>
#include <string>
#include <vector>

namespace
{

/* CompactFiles works on the thread that calls it. RocksDB's own threads have no job, and their files are not cut. */
thread_local const compaction_rocksdb_job *running;

class Cutter : public rocksdb::SstPartitioner
{
  public:
    explicit Cutter(const compaction_rocksdb_job *job) : next(job->cuts), end(job->cuts + job->cut_count)
    {
    }

    const char *Name() const override
    {
        return "Cutter";
    }

    rocksdb::PartitionerResult ShouldPartition(const rocksdb::PartitionerRequest &request) override
    {
        while (next != end && request.prev_user_key->compare({next->data, next->size}) >= 0)
            next++;
        return next != end && request.current_user_key->compare({next->data, next->size}) >= 0 ? rocksdb::kRequired : rocksdb::kNotRequired;
    }

    bool CanDoTrivialMove(const rocksdb::Slice &, const rocksdb::Slice &) override
    {
        return false;
    }

  private:
    const compaction_rocksdb_row *next, *const end;
};

class Cutters : public rocksdb::SstPartitionerFactory
{
  public:
    const char *Name() const override
    {
        return "Cutters";
    }

    std::unique_ptr<rocksdb::SstPartitioner> CreatePartitioner(const rocksdb::SstPartitioner::Context &) const override
    {
        return running != nullptr && running->cut_count > 0 ? std::make_unique<Cutter>(running) : nullptr;
    }
};

} /* namespace */

extern "C" void compaction_rocksdb_prepare(rocksdb_options_t *options)
{
    options->rep.sst_partitioner_factory = std::make_shared<Cutters>();
    options->rep.periodic_compaction_seconds = 0; /* with a compaction filter, the default rewrites every file once a month */
}

extern "C" char *compaction_rocksdb_run(rocksdb_t *db, rocksdb_column_family_handle_t *family, const compaction_rocksdb_job *job,
                                        int64_t *freed_bytes)
{
    const std::vector<std::string> files(job->names, job->names + job->count);
    rocksdb::CompactionOptions options;
    rocksdb::CompactionJobInfo done = {};

    options.compression = rocksdb::kDisableCompressionOption; /* that of the level */
    options.output_file_size_limit = files_rocksdb_target_bytes(db, family, job->level <= 1 ? 16 << 20 : 64 << 20);
    options.max_subcompactions = 1; /* other threads would not see `running` */
    running = job;

    const rocksdb::Status status = db->rep->CompactFiles(options, family->rep, files, job->level, -1, nullptr, &done);

    running = nullptr;
    *freed_bytes = status.ok() ? (int64_t)(done.stats.total_input_bytes - done.stats.total_output_bytes) : 0;
    return text_of(status);
}

/* The metadata of a file has this number only if RocksDB happened to load it. */
extern "C" char *compaction_rocksdb_deletions(rocksdb_t *db, rocksdb_column_family_handle_t *family, const char *name, const char *first,
                                              size_t first_size, uint64_t *out)
{
    const std::string from(first, first_size), to = from + '\0', wanted(name);
    const rocksdb::Range range(from, to);
    rocksdb::TablePropertiesCollection tables;
    const rocksdb::Status status = db->rep->GetPropertiesOfTablesInRange(family->rep, &range, 1, &tables);

    *out = 0;
    for (const auto &table : tables)
        if (table.first.size() >= wanted.size() && table.first.compare(table.first.size() - wanted.size(), wanted.size(), wanted) == 0)
            *out = table.second->num_deletions + table.second->num_range_deletions;
    return text_of(status);
}

extern "C" void compaction_rocksdb_list(rocksdb_t *db, rocksdb_column_family_handle_t *family, compaction_rocksdb_each *each, void *context)
{
    rocksdb::ColumnFamilyMetaData metadata;

    db->rep->GetColumnFamilyMetaData(family->rep, &metadata);
    for (const auto &level : metadata.levels)
        for (const auto &file : level.files) {
            struct compaction_rocksdb_file out = {};

            out.name = file.name.c_str();
            out.first = file.smallestkey.data();
            out.first_size = file.smallestkey.size();
            out.last = file.largestkey.data();
            out.last_size = file.largestkey.size();
            out.bytes = file.size;
            out.level = level.level;
            each(context, &out);
        }
}
