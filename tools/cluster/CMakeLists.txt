# cairn-cluster, beside the other programs.
add_executable(cairn-cluster
    arguments.c
    cairn_cluster.c
    check_command.c
    session.c
)
target_link_libraries(cairn-cluster PRIVATE cairn_cluster_check cairn_cluster_admin cairn_tools_cli cairn_flags)
set_target_properties(cairn-cluster PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tools)
