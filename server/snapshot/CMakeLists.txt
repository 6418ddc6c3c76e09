room(server_snapshot
    SOURCES snapshots.c snapshot_files.c archiver.c archiver_replica.c archiver_run.c archiver_standby.c archiver_term.c archive_audit.c
            archive_hold.c archive_place.c origin.c overdue.c replacement.c slot_record.c standby_watch.c
    USES base engine_key engine_store engine_set persistence persistence_encrypted persistence_s3 persistence_timeline cluster server_conf
        server_node server_client server_run server_stat server_replication
    LIBRARIES Threads::Threads)
