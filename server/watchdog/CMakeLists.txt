room(server_watchdog
    SOURCES crash_count.c probe.c stall.c watchdog.c
    USES base persistence cluster server_conf server_node server_client server_stat
    LIBRARIES Threads::Threads)
