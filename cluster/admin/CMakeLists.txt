room(cluster_admin
    SOURCES admin.c census.c directive.c info_text.c node_table.c provision.c waiter.c
    USES base base_net cluster)
