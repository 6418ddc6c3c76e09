room(engine_store
    SOURCES
        rocksdb/block_ends.cc
        rocksdb/block_keys.c
        rocksdb/compaction_rocksdb.cc
        rocksdb/damage_rocksdb.cc
        rocksdb/defaults_rocksdb.cc
        rocksdb/direct_read.c
        rocksdb/file_order.c
        rocksdb/file_system_rocksdb.cc
        rocksdb/files_rocksdb.cc
        rocksdb/heap_rocksdb.cc
        rocksdb/holes.c
        rocksdb/info_log_rocksdb.cc
        rocksdb/manifest.c
        rocksdb/manifest_rocksdb.cc
        rocksdb/read_watch.c
        rocksdb/scan_buffers.c
        rocksdb/table_file.c
        rocksdb/texts.c
        compaction.c
        cursor.c
        damage.c
        dense.c
        family.c
        files.c
        image.c
        level0.c
        levels.c
        metadata.c
        row_filter.c
        salvage.c
        snapshot.c
        sst.c
        store.c
    USES base engine_key LIBRARIES rocksdb)
target_link_options(cairn_engine_store INTERFACE LINKER:--wrap=malloc_usable_size) # see rocksdb/heap_rocksdb.cc
# RocksDB's own objects are not instrumented, and the fuzzers are linked as C, without the C++ part of that runtime.
set_source_files_properties(rocksdb/files_rocksdb.cc rocksdb/damage_rocksdb.cc rocksdb/compaction_rocksdb.cc rocksdb/file_system_rocksdb.cc rocksdb/heap_rocksdb.cc
    rocksdb/manifest_rocksdb.cc rocksdb/info_log_rocksdb.cc rocksdb/defaults_rocksdb.cc rocksdb/block_ends.cc
    PROPERTIES COMPILE_OPTIONS -fno-sanitize=undefined)

# tools/build-rocksdb makes the program. Here it is only compiled, so that a mistake shows at once.
add_library(store_training OBJECT training.c)
target_link_libraries(store_training PRIVATE cairn_flags rocksdb)
