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
        common/help.c
        common/portable_numbers.c
        common/scan_page.c
        keys/cmd_database.c
        keys/cmd_dump.c
        keys/cmd_keys.c
        keys/cmd_scan.c
        keys/cmd_sort.c
        string/cmd_bitmap.c
        string/cmd_hyperloglog.c
        string/cmd_lcs.c
        string/cmd_string.c
        string/cmd_string_bounded.c
        string/cmd_string_if.c
        string/string_options.c
        collection/cmd_geo.c
        collection/cmd_geo_search.c
        collection/cmd_hash.c
        collection/cmd_hash_expire.c
        collection/cmd_list.c
        collection/cmd_list_blocking.c
        collection/cmd_random.c
        collection/cmd_set.c
        collection/cmd_zset.c
        collection/cmd_zset_algebra.c
        collection/cmd_zset_pop.c
        collection/cmd_zset_range.c
        collection/field_options.c
        stream/cmd_stream.c
        stream/cmd_stream_claim.c
        stream/cmd_stream_delete.c
        stream/cmd_stream_group.c
        stream/cmd_stream_idmp.c
        stream/cmd_stream_info.c
        stream/cmd_stream_read.c
        stream/cmd_stream_release.c
        stream/stream_read_options.c
        module/cmd_bloom.c
        module/cmd_cuckoo.c
        module/cmd_filter_chunks.c
        module/cmd_json_get.c
        module/cmd_json_set.c
        module/cmd_json_update.c
        module/filter_call.c
        module/json_call.c
        module/json_valkey.c
        client/client_filter.c
        client/cmd_client.c
        client/cmd_connection.c
        client/cmd_function.c
        client/cmd_monitor.c
        client/cmd_pubsub.c
        client/cmd_script.c
        client/cmd_tracking.c
        client/cmd_transaction.c
        client/cmd_wait.c
        cluster/cluster_cursor.c
        cluster/cmd_cluster.c
        cluster/cmd_cluster_flush.c
        cluster/cmd_cluster_region.c
        cluster/cmd_cluster_slots.c
        cluster/cmd_clusterscan.c
        cluster/cmd_migrate.c
        cluster/cmd_proxy.c
        cluster/cmd_replication.c
        cluster/migrate_stream.c
        admin/cmd_acl.c
        admin/cmd_admin.c
        admin/cmd_command.c
        admin/cmd_compact.c
        admin/cmd_config.c
        admin/cmd_debug.c
        admin/cmd_hotkeys.c
        admin/cmd_info.c
        admin/cmd_integrity.c
        admin/cmd_shutdown.c
        admin/cmd_snapshot.c
        admin/cmd_watch.c
        admin/debug_keys.c
        admin/digest.c
    USES base engine_key engine_set engine_type persistence_rdb server_run server_net server_acl server_pubsub server_script
        server_integrity server_replication server_snapshot server_cluster server_group server_migration
    LIBRARIES PkgConfig::OPENSSL)

# Every cmd_SUBJECT.c defines cmd_SUBJECT_table, or the server does not link. COMMAND and INFO list the commands in the order of the tables,
# which are sorted so that this order does not depend on the folders.
get_target_property(tables cairn_server_cmd SOURCES)
list(FILTER tables INCLUDE REGEX "/cmd_[^/]+\\.c$")
list(TRANSFORM tables REPLACE "^.*/(.+)\\.c$" "\\1")
list(SORT tables)
list(TRANSFORM tables APPEND _table)
list(JOIN tables ",\n    " names)
list(JOIN tables ",\n    &" addresses)
file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/generated/server/tables.c @ONLY CONTENT [[
/* Made by server/cmd/CMakeLists.txt. */
#include "server/cmd/tables.h"

extern const struct command_table @names@;

const struct command_table *const command_tables[] = {&@addresses@};
const size_t command_tables_count = sizeof command_tables / sizeof command_tables[0];
]])
target_sources(cairn_server_cmd PRIVATE ${CMAKE_BINARY_DIR}/generated/server/tables.c)
