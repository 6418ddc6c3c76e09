/*
 * manifest_rocksdb.h - keeps the database openable when a change of its manifest fails; for engine/store only.
 */
#ifndef CAIRN_ENGINE_STORE_ROCKSDB_MANIFEST_ROCKSDB_H
#define CAIRN_ENGINE_STORE_ROCKSDB_MANIFEST_ROCKSDB_H

#include <rocksdb/c.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Puts a layer over the file system of the options, which must be the same one in every call. */
void manifest_rocksdb_protect(rocksdb_options_t *options);

#ifdef __cplusplus
}
#endif

#endif
