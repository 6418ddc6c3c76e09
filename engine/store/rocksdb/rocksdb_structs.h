/*
 * rocksdb_structs.h - for the C++ files of this folder.
 *
 * The C API's objects are structs around C++ ones; their members are repeated here as in RocksDB's db/c.cc (7.8 to 10.10). Of a handle
 * the size matters too: RocksDB frees it.
 */
#ifndef CAIRN_ENGINE_STORE_ROCKSDB_ROCKSDB_STRUCTS_H
#define CAIRN_ENGINE_STORE_ROCKSDB_ROCKSDB_STRUCTS_H

#include <rocksdb/c.h>

#ifdef __cplusplus
#include <rocksdb/db.h>
#include <rocksdb/options.h>
#include <rocksdb/sst_file_writer.h>
#include <rocksdb/table.h>
#include <rocksdb/version.h>

#include <cstring>

#define ROCKSDB_AT_LEAST(major, minor) (ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR >= (major)*100 + (minor))

struct rocksdb_t {
    rocksdb::DB *rep;
};

struct rocksdb_options_t {
    rocksdb::Options rep;
};

struct rocksdb_block_based_table_options_t {
    rocksdb::BlockBasedTableOptions rep;
};

struct rocksdb_flushoptions_t {
    rocksdb::FlushOptions rep;
};

struct rocksdb_ingestexternalfileoptions_t {
    rocksdb::IngestExternalFileOptions rep;
};

struct rocksdb_sstfilewriter_t {
    rocksdb::SstFileWriter *rep;
};

struct rocksdb_column_family_handle_t {
    rocksdb::ColumnFamilyHandle *rep;
#if ROCKSDB_AT_LEAST(9, 4)
    bool immortal;
#endif
};

static inline char *text_of(const rocksdb::Status &status)
{
    return status.ok() ? nullptr : strdup(status.ToString().c_str());
}
#endif

#endif
