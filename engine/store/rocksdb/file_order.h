/*
 * file_order.h - whether the files of level 0 keep their meaning without their epoch numbers.
 *
 * These files overlap, and a read takes a row from the first file that has it. RocksDB orders them by epoch number from version 7.10 on.
 * Earlier versions ignore that number and order them by their largest sequence numbers. The two orders can give different values after a
 * later version has merged files within level 0 while a memtable held rows.
 */
#ifndef CAIRN_ENGINE_STORE_ROCKSDB_FILE_ORDER_H
#define CAIRN_ENGINE_STORE_ROCKSDB_FILE_ORDER_H

#include "base/buf.h"
#include "engine/store/rocksdb/directory.h"

/* The files of level 0 that have an epoch number in a manifest. It starts as all zeros. */
struct file_order {
    struct buf files;
};
void file_order_fini(struct file_order *o);

/* Applies the next record of a manifest. It ignores the rest of a record that it cannot read, which RocksDB then reports. */
void file_order_apply(struct file_order *o, struct slice record);

/* Like file_order_list_needs_epochs, for every family of the manifest. */
bool file_order_needs_epochs(const struct file_order *o);

#endif
