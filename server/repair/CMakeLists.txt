room(server_repair
    SOURCES controller.c lookup.c node_admin.c repair.c seed_poll.c seeds.c task.c
    USES base base_net cluster cluster_admin server_conf server_node server_net server_stat server_cluster server_migration
    LIBRARIES Threads::Threads)
