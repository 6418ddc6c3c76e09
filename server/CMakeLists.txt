# Each folder is a library that may use those before it.
set(parts conf node client run net stat acl pubsub script integrity watchdog replication snapshot cluster group proxy sentinel
    migration repair http cmd import)
foreach(part ${parts})
    add_subdirectory(${part})
endforeach()

# The composition, without main: also for tests that need a whole node.
list(REVERSE parts)
list(TRANSFORM parts PREPEND server_)
room(server_whole
    SOURCES start_settings.c start_check.c live_settings.c space.c node_open.c node_run.c node_stop.c ports.c memory_split.c memory_watch.c
        files.c tls_reload.c
    USES ${parts})

add_executable(cairn_server main.c supervise.c allocator.c pin_code.c rehearsal_folder.c relaunch.c)
set_target_properties(cairn_server PROPERTIES OUTPUT_NAME cairn-server RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
target_link_libraries(cairn_server PRIVATE cairn_server_whole allocator)
