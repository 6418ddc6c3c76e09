room(server_integrity
    SOURCES integrity.c scrub.c
    USES base engine_store engine_set persistence server_conf server_node server_stat
    LIBRARIES Threads::Threads)
