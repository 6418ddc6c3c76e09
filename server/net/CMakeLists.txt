room(server_net
    SOURCES remote.c login.c node_id.c tls.c tls_certificate.c tls_settings.c tls_pipe.c tls_probe.c
        conn.c conn_input.c conn_job.c conn_output.c conn_held.c conn_away.c conn_unread.c conn_unknown.c
        loop.c syncer.c turn_io.c ring.c listener.c
    USES base base_net persistence server_conf server_node server_client server_run
    LIBRARIES PkgConfig::LIBUV PkgConfig::OPENSSL Threads::Threads)
