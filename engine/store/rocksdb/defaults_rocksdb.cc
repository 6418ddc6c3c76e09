/*
 * defaults_rocksdb.cc - see defaults_rocksdb.h. A version in a comment is the first one with another default.
 */
#include "engine/store/rocksdb/defaults_rocksdb.h"

#include "engine/store/rocksdb/rocksdb_structs.h"

extern "C" rocksdb_options_t *defaults_rocksdb_options(void)
{
    rocksdb_options_t *const options = rocksdb_options_create();
    rocksdb::Options &o = options->rep;

    /* levels.c, level0.c and compaction.c expect seven levels, and that level 0 is compacted into level 1. */
    o.compaction_style = rocksdb::kCompactionStyleLevel;
    o.compaction_pri = rocksdb::kMinOverlappingRatio;
    o.num_levels = 7;
    o.max_bytes_for_level_multiplier = 10;
    o.level_compaction_dynamic_level_bytes = false; /* 8.4 */
    o.ttl = 0;                                      /* no file is compacted because of its age */

    /* A memtable becomes a file when the caller asks for it and when the store is closed, but at no other time. */
    o.db_write_buffer_size = 0;
    o.min_write_buffer_number_to_merge = 1;
    o.atomic_flush = false;
    o.avoid_flush_during_shutdown = false;

    /* Damage is reported, and an open never falls back to an earlier state. */
    o.paranoid_checks = true;
    o.force_consistency_checks = true;
    o.best_efforts_recovery = false;
#if ROCKSDB_AT_LEAST(8, 6)
    o.compaction_verify_record_count = false; /* 8.6; a repair reads damaged blocks as empty (holes.c) */
#endif

    /* All rows are in sorted files, and table_file.c sees every read of them. */
    o.enable_blob_files = false;
    o.allow_mmap_reads = false;
    o.use_direct_reads = false;
    o.use_direct_io_for_flush_and_compaction = false;
    o.advise_random_on_open = true;

    /* A backup has neither RocksDB's log nor the store's identity. */
    o.track_and_verify_wals_in_manifest = false;
    o.write_dbid_to_manifest = false; /* 9.7 */
#if ROCKSDB_AT_LEAST(9, 7)
    o.write_identity_file = true; /* its age schedules the first scrub */
#endif
    return options;
}

extern "C" rocksdb_block_based_table_options_t *defaults_rocksdb_table(void)
{
    rocksdb_block_based_table_options_t *const options = rocksdb_block_based_options_create();
    rocksdb::BlockBasedTableOptions &o = options->rep;

    /* Nodes with other versions of RocksDB read these files, and so do block_keys.c, holes.c and read_watch.c. */
    o.format_version = 5; /* 9.0 */
    o.checksum = rocksdb::kXXH3;
    o.block_restart_interval = 16;
    o.data_block_index_type = rocksdb::BlockBasedTableOptions::kDataBlockBinarySearch;

    /* metadata.c decides when indexes and filters are partitioned, and computes their size. */
    o.index_type = rocksdb::BlockBasedTableOptions::kBinarySearch;
    o.partition_filters = false;
    o.whole_key_filtering = true;
    o.optimize_filters_for_memory = false; /* 9.2 */
    return options;
}

extern "C" rocksdb_readoptions_t *defaults_rocksdb_read(void)
{
    rocksdb_readoptions_t *const options = rocksdb_readoptions_create();

    rocksdb_readoptions_set_verify_checksums(options, 1);
#if ROCKSDB_AT_LEAST(8, 10)
    rocksdb_readoptions_set_auto_readahead_size(options, 0); /* 8.10; scan_buffers.c does the reading ahead */
#endif
    return options;
}

extern "C" rocksdb_ingestexternalfileoptions_t *defaults_rocksdb_ingest(void)
{
    rocksdb_ingestexternalfileoptions_t *const options = rocksdb_ingestexternalfileoptions_create();

    options->rep.snapshot_consistency = true;
    options->rep.allow_global_seqno = true;
    options->rep.write_global_seqno = false; /* a file that an ingest has changed cannot be imported elsewhere */
#if ROCKSDB_AT_LEAST(9, 8)
    options->rep.fill_cache = false; /* the blocks that give a new file its key range would only displace others */
#endif
    return options;
}
