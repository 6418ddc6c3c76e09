room(server_pubsub
    SOURCES channels.c delivery.c keyspace.c received.c tracking.c tracking_keys.c
    USES base engine_set server_conf server_run server_net server_stat server_acl)
