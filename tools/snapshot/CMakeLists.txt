# cairn-snapshot, beside the other programs.
add_executable(cairn-snapshot cairn_snapshot.c options.c link.c answer.c repository.c manifest.c folder.c progress.c nodes.c fetch.c backup.c
    look.c prune.c place.c restore.c until.c masters.c archived.c convert.c medium_folder.c medium_bucket.c bucket_lock.c remote.c
    helper.c keys.c slots.c target.c report.c file_writer.c)
target_sources(cairn-snapshot PRIVATE interrupt.c uploads.c link_url.c)
target_link_libraries(cairn-snapshot PRIVATE cairn_persistence cairn_persistence_encrypted cairn_persistence_s3 cairn_flags PkgConfig::OPENSSL)
set_target_properties(cairn-snapshot PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tools)
