# Programs beside the server.
add_executable(cairn-check cairn_check.c scratch.c check_control.c check_lock.c check_log.c check_store.c check_rows.c)
target_link_libraries(cairn-check PRIVATE cairn_persistence cairn_engine_store cairn_flags allocator)
add_subdirectory(cli)
add_subdirectory(cluster)
add_subdirectory(kube)
add_subdirectory(snapshot)
