file(GLOB console CONFIGURE_DEPENDS console/*)
set(console_files ${CMAKE_BINARY_DIR}/generated/server/console_files.c)
embed(${console_files} console_files ${console})

room(server_http
    SOURCES ${console_files} access.c advice.c certificates.c connections.c console.c fields.c health.c host.c http.c inspect.c metrics.c
        metrics_group.c metrics_health.c metrics_labelled.c metrics_redis.c metrics_region.c metrics_repair.c relay.c slots.c
    USES base engine_set engine_store persistence base_net cluster cluster_admin cluster_check server_conf server_node server_client server_net server_run server_stat server_acl server_integrity server_replication server_cluster server_migration server_repair
    LIBRARIES PkgConfig::MICROHTTPD PkgConfig::GNUTLS PkgConfig::OPENSSL)
