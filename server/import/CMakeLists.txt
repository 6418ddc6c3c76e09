room(server_import
    SOURCES import.c import_find.c import_folder.c import_unknown.c import_aof.c
    USES base engine_set persistence persistence_rdb server_conf server_node server_run server_script server_replication)
