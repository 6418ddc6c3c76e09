# cairn-snapshot, beside the other programs.
add_executable(cairn-snapshot cairn_snapshot.c options.c link.c link_url.c answer.c progress.c destination.c file_writer.c
    interrupt.c ../scratch.c inspect.c inspect_settings.c findings.c dump_file.c
    repository.c manifest.c medium_folder.c medium_bucket.c bucket_lock.c uploads.c remote.c listing.c copy_check.c copy_run.c
    copy_fork.c seam.c
    backup.c nodes.c identity.c pause.c replicas.c fetch.c report.c
    catalog.c owners.c peers.c moment.c until.c recent.c plan.c sources.c claims.c way.c ranges.c
    list.c search.c coverage.c entry.c look.c file_check.c inner_sums.c drill.c prune.c pruned.c archived.c lost_run.c
    restore.c restore_folders.c layout.c place.c settings.c steps.c rejoin.c
    convert.c helper.c keys.c slots.c functions.c target.c)
target_link_libraries(cairn-snapshot PRIVATE cairn_persistence cairn_persistence_encrypted cairn_persistence_s3 cairn_engine_store
    cairn_flags PkgConfig::OPENSSL)
set_target_properties(cairn-snapshot PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tools)
