room(server_cluster
    SOURCES bus.c bus_auth.c bus_link.c bus_renew.c bus_settings.c claim_log.c
        cluster_service.c cluster_service_open.c cluster_obey.c cluster_info.c cluster_sync.c
        cluster_health.c cluster_holdings.c cluster_promotion.c isolation.c
        map_board.c peer_watermarks.c region_info.c resolver.c route.c slot_drop.c slot_ranges.c write_hold.c
    USES base engine_set engine_key engine_store persistence cluster server_conf server_node server_client server_run server_net server_stat server_replication
        server_snapshot
    LIBRARIES PkgConfig::LIBUV PkgConfig::OPENSSL Threads::Threads)
