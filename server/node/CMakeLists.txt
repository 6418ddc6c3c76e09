room(server_node
    SOURCES node.c commit_gate.c group_view.c
    USES base engine_set engine_key persistence
    LIBRARIES PkgConfig::LIBUV Threads::Threads)
