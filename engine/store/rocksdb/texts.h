/*
 * texts.h - reads the facts that RocksDB's C API gives only as text: the causes of errors, and the totals of sorted files.
 *
 * RocksDB does not promise to keep this wording. The system tests of the group `damage` fail if a version changes that of a damaged block.
 */
#ifndef CAIRN_ENGINE_STORE_ROCKSDB_TEXTS_H
#define CAIRN_ENGINE_STORE_ROCKSDB_TEXTS_H

#include <stddef.h>
#include <stdint.h>

#define TEXTS_INCOMPLETE "Result incomplete" /* an error that begins like this has CAUSE_INCOMPLETE */

/* An error can have several of these. */
enum texts_cause {
    CAUSE_INCOMPLETE, /* a read would have had to wait */
    CAUSE_ABORTED,    /* another compaction is using the files */
    CAUSE_INVALID,
    CAUSE_CORRUPTION,
    CAUSE_IO,
    CAUSE_FAILED_READ, /* the disk refused to read a sorted file */
    CAUSE_NO_SPACE,
    CAUSE_NEEDS_FLUSH, /* an ingested file overlaps a memtable */
};
bool texts_has_cause(const char *error, enum texts_cause cause);

/* Returns the number of the first sorted file in an error or a path, or 0 if there is none. */
uint64_t texts_file_number(const char *text);

/* Whether the error is a wrong checksum of a block. If so, it gives the block's place in its file, without the trailer. */
bool texts_damaged_block(const char *error, uint64_t *offset, size_t *size);

/* Reads a property "rocksdb.aggregated-table-properties", which may be NULL. A figure that is missing counts as 0. */
struct texts_totals {
    uint64_t entries, deletions; /* the entries include the deletions */
    uint64_t raw_bytes;          /* of keys and values before compression */
};
struct texts_totals texts_totals(const char *property);

#endif
