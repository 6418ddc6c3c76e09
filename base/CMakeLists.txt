room(base
    SOURCES err.c check.c buf.c spool.c spool_medium.c spool_block.c spool_queue.c array.c placement.c words.c hash.c siphash.c rng.c
            num.c glob.c log.c log_line.c syslog.c clock.c thread.c machine.c timestamp.c bom.c folder.c spool_map.c background.c
            log_queue.c progress.c text.c
    LIBRARIES m Threads::Threads)
add_subdirectory(net)
