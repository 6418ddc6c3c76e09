room(server_migration
    SOURCES move.c move_start.c move_open.c move_refuse.c move_status.c move_commands.c move_rows.c export.c export_finish.c export_sync.c
        move_ledger.c move_setslot.c move_target.c import.c import_finish.c import_sync.c import_rows.c bulk.c
    USES base engine_set engine_type engine_key engine_store persistence persistence_rdb cluster server_conf server_node server_client server_run server_net server_replication server_cluster
        server_snapshot
    LIBRARIES PkgConfig::LIBUV Threads::Threads)
