room(server_group
    SOURCES group_folder.c group_gate.c group_info.c group_service.c group_settings.c
    USES base engine_set persistence cluster server_conf server_node server_client server_run server_stat server_replication server_cluster
    LIBRARIES Threads::Threads)
