room(server_acl
    SOURCES acl.c acl_file.c acl_group.c denials.c rules.c rules_check.c rules_text.c selector.c users.c users_change.c
    USES base engine_store persistence server_conf server_node server_client server_run server_stat
    LIBRARIES PkgConfig::OPENSSL)
