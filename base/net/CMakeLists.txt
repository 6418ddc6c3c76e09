room(base_net
    SOURCES answer.c net_call.c net_client.c net_pool.c subnet.c tls_socket.c
    USES base
    LIBRARIES PkgConfig::OPENSSL)
