/*
 * scan_buffers.h - read-ahead for a long walk, which would otherwise make a system call for each block; for engine/store only.
 *
 * RocksDB's own read-ahead is not used, because it hides the single blocks from read_watch.c. Threads: one at a time.
 */
#ifndef CAIRN_ENGINE_STORE_ROCKSDB_SCAN_BUFFERS_H
#define CAIRN_ENGINE_STORE_ROCKSDB_SCAN_BUFFERS_H

#include "engine/store/rocksdb/table_file.h"

struct scan_buffers;

/* The files that all open walks read side by side share `bytes_max`, but each gets at least one block. */
struct scan_buffers *scan_buffers_new(size_t bytes_max);
void scan_buffers_free(struct scan_buffers *s);

/* Like table_file_read. The buffers do not keep the file open. */
ssize_t scan_buffers_read(struct scan_buffers *s, struct table_file *f, uint64_t offset, size_t size, void *to);

#endif
