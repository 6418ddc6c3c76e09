/*
 * info_log_rocksdb.h - the file LOG, in which RocksDB writes its warnings. For the C++ files of this folder.
 */
#ifndef CAIRN_ENGINE_STORE_ROCKSDB_INFO_LOG_ROCKSDB_H
#define CAIRN_ENGINE_STORE_ROCKSDB_INFO_LOG_ROCKSDB_H

#ifdef __cplusplus

#include <rocksdb/env.h>
#include <rocksdb/io_status.h>

#include <memory>
#include <string>

/* Creates or empties the file. A line that cannot be written is dropped. At 16 MB the file replaces LOG.old.0, and a new one begins. */
rocksdb::IOStatus info_log_open(const std::string &path, std::shared_ptr<rocksdb::Logger> *out);

#endif

#endif
