room(server_proxy
    SOURCES pump.c pump_batch.c introduction.c upstream.c tunnel.c forwarder.c proxy.c
    USES base base_net server_conf server_node server_client server_run server_net server_stat server_cluster
    LIBRARIES PkgConfig::LIBUV Threads::Threads)
