room(server_replication
    SOURCES repl.c repl_text.c repl_role.c repl_serve.c repl_feed.c repl_link.c repl_stream.c repl_apply.c repl_apply_multi.c repl_apply_threads.c
        repl_wait.c repl_catch_up.c repl_unapplied.c repl_damage.c repl_verify.c repl_lost_writes.c repl_tail_sum.c
        repl_slot_marks.c repl_ledger.c repl_info.c repl_wire.c repl_dialect.c dialect_span.c copy_rules.c repl_copy_state.c repl_peer.c
        full_sync_rdb.c full_sync_files.c full_sync_checkpoint.c full_sync_frame.c full_sync_note.c full_sync_hold.c full_sync_load.c
        full_sync_receive.c full_sync_resume.c slot_command.c slot_imports.c slot_keys.c
        repl_sync.c repl_sync_master.c repl_sync_replica.c repl_sync_pair.c sync_peers.c sync_pair.c
        repl_rewind.c repl_rewind_serve.c rewind_keys.c rewind_log.c rewind_message.c
    USES base engine_set engine_type engine_key engine_store persistence persistence_rdb cluster server_conf server_node server_client server_run server_net server_stat server_script
    LIBRARIES PkgConfig::LIBUV Threads::Threads)
