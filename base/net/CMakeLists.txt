room(base_net
    SOURCES net_client.c tls_socket.c
    USES base
    LIBRARIES PkgConfig::OPENSSL)
