# cairn-cluster, beside the other programs.
add_executable(cairn-cluster
    acl_command.c
    activity.c
    arguments.c
    bus_commands.c
    cairn_cluster.c
    check_command.c
    config_command.c
    lockout.c
    move.c
    regions.c
    rehearse.c
    reshape.c
    restart.c
    restart_record.c
    rollout.c
    session.c
    settings.c
    slot_map.c
    state_file.c
    transfer.c
    user_access.c
    verify.c
)
target_link_libraries(cairn-cluster PRIVATE cairn_cluster_check cairn_cluster_admin cairn_tools_cli cairn_flags PkgConfig::OPENSSL)
set_target_properties(cairn-cluster PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tools)
