room(engine_store SOURCES store.c family.c cursor.c dense.c levels.c level0.c metadata.c sst.c table_file.c files.c files_rocksdb.cc
    image.c damage.c damage_rocksdb.cc holes.c block_keys.c salvage.c compaction.c compaction_rocksdb.cc snapshot.c direct_read.c
    manifest.c manifest_rocksdb.cc read_watch.c row_filter.c scan_buffers.c file_system_rocksdb.cc heap_rocksdb.cc
    info_log_rocksdb.cc defaults_rocksdb.cc file_order.c
    USES base engine_key LIBRARIES rocksdb)
target_link_options(cairn_engine_store INTERFACE LINKER:--wrap=malloc_usable_size) # see heap_rocksdb.cc
target_compile_features(cairn_engine_store PRIVATE ${ROCKSDB_CXX_STANDARD})
# CMake leaves the standard off the command line where it is the compiler's default, and clang-tidy has another default.
string(REPLACE cxx_std_ -std=gnu++ standard_option ${ROCKSDB_CXX_STANDARD})
target_compile_options(cairn_engine_store PRIVATE $<$<COMPILE_LANGUAGE:CXX>:${standard_option}>)
# RocksDB's own objects are not instrumented, and the fuzzers are linked as C, without the C++ part of that runtime.
set_source_files_properties(files_rocksdb.cc damage_rocksdb.cc compaction_rocksdb.cc file_system_rocksdb.cc heap_rocksdb.cc
    manifest_rocksdb.cc info_log_rocksdb.cc defaults_rocksdb.cc PROPERTIES COMPILE_OPTIONS -fno-sanitize=undefined)

# tools/build-rocksdb makes the program. Here it is only compiled, so that a mistake shows at once.
add_library(store_training OBJECT training.c)
target_link_libraries(store_training PRIVATE cairn_flags rocksdb)
