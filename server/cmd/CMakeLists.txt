# One line per file. cmd_x.h declares `extern const struct command_table cmd_x_table;` and is found by itself.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
set(syntax ${CMAKE_BINARY_DIR}/generated/server/command_syntax.c)
add_custom_command(OUTPUT ${syntax}
    COMMAND ${CMAKE_COMMAND} -E make_directory ${CMAKE_BINARY_DIR}/generated/server
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/cmake/command_syntax.py
            ${CMAKE_SOURCE_DIR}/server/cmd/commands.tsv ${CMAKE_SOURCE_DIR}/server/cmd/syntax.tsv ${syntax}
    DEPENDS ${CMAKE_SOURCE_DIR}/cmake/command_syntax.py ${CMAKE_SOURCE_DIR}/server/cmd/commands.tsv
            ${CMAKE_SOURCE_DIR}/server/cmd/syntax.tsv)

room(server_cmd
    SOURCES
        ${syntax}
        cmd_acl.c
        cmd_admin.c
        cmd_bitmap.c
        cmd_bloom.c cmd_cuckoo.c cmd_filter_chunks.c filter_call.c
        cmd_json_get.c cmd_json_set.c cmd_json_update.c json_call.c json_valkey.c portable_numbers.c
        cmd_client.c client_filter.c
        cmd_cluster.c
        cmd_cluster_flush.c
        cmd_cluster_slots.c
        cmd_clusterscan.c cluster_cursor.c
        cmd_command.c
        cmd_compact.c
        cmd_config.c
        cmd_connection.c
        cmd_database.c
        cmd_debug.c
        debug_keys.c
        cmd_dump.c
        cmd_function.c
        cmd_geo.c
        cmd_geo_search.c
        cmd_hash.c
        cmd_hash_expire.c field_options.c
        cmd_hotkeys.c
        cmd_hyperloglog.c
        cmd_info.c
        cmd_integrity.c
        cmd_keys.c
        cmd_lcs.c
        cmd_list.c
        cmd_list_blocking.c
        cmd_migrate.c migrate_stream.c
        cmd_monitor.c
        cmd_scan.c scan_page.c
        cmd_pubsub.c
        cmd_script.c
        cmd_random.c
        cmd_replication.c
        cmd_set.c
        cmd_shutdown.c
        cmd_snapshot.c
        cmd_sort.c
        cmd_stream.c
        cmd_stream_claim.c
        cmd_stream_delete.c
        cmd_stream_group.c
        cmd_stream_idmp.c
        cmd_stream_info.c
        cmd_stream_release.c
        cmd_stream_read.c stream_read_options.c
        cmd_string.c
        cmd_string_bounded.c
        cmd_string_if.c string_options.c
        cmd_tracking.c
        cmd_transaction.c
        cmd_wait.c
        cmd_watch.c
        cmd_zset.c
        cmd_zset_algebra.c
        cmd_zset_pop.c
        cmd_zset_range.c
        digest.c
        help.c
    USES base engine_key engine_set engine_type persistence_rdb server_run server_net server_acl server_script server_snapshot
    LIBRARIES PkgConfig::OPENSSL)
