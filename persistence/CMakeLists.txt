room(persistence
    SOURCES vfs_posix.c atomic_file.c state_file.c frame.c history.c segment.c segment_dir.c seal.c wal.c wal_queue.c wal_room.c
        wal_spare.c wal_open.c wal_scan.c wal_rewrite.c wal_keep.c wal_presence.c wal_history.c wal_reader.c lost_writes.c recovery.c
        dump_note.c archive.c archive_notes.c summed_text.c restored.c newest_segment.c
        control.c control_legacy.c control_state.c wal_control.c vfs_watched.c
    USES base engine_key
    LIBRARIES PkgConfig::ZSTD Threads::Threads)
add_subdirectory(rdb)
add_subdirectory(encrypted)
add_subdirectory(s3)
add_subdirectory(timeline)
