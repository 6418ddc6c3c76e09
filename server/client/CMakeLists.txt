room(server_client
    SOURCES clients.c clients_act.c clients_look.c fence.c inbox.c monitor.c peer.c proxied.c
    USES base
    LIBRARIES PkgConfig::LIBUV Threads::Threads)
