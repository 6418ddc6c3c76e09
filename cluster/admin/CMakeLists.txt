room(cluster_admin
    SOURCES admin.c info_text.c
    USES base base_net cluster)
