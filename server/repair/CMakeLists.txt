room(server_repair
    SOURCES lookup.c node_admin.c
    USES base base_net cluster cluster_admin server_conf server_node server_net
    LIBRARIES Threads::Threads)
