room(server_sentinel
    SOURCES commands.c describe.c sentinel.c session.c subscriptions.c view.c
    USES base base_net server_conf server_node server_client server_run server_net
    LIBRARIES PkgConfig::OPENSSL PkgConfig::LIBUV)
