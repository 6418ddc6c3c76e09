room(server_stat
    SOURCES info.c info_data.c info_node.c latency.c memory.c modules.c recent.c save.c slowlog.c trend.c watch.c
    USES base engine_set engine_key engine_store persistence persistence_rdb server_conf server_node server_client server_run)
