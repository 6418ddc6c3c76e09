# cairn-kube, beside the other programs.
add_executable(cairn-kube cairn_kube.c api.c cluster_secret.c configure.c job.c release.c shape.c ../cluster/session.c)
target_link_libraries(cairn-kube PRIVATE cairn_cluster_admin cairn_persistence cairn_tools_cli cairn_flags
    PkgConfig::CURL PkgConfig::JANSSON PkgConfig::OPENSSL)
set_target_properties(cairn-kube PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tools)
