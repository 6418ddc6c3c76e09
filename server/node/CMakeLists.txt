room(server_node
    SOURCES node.c commit_gate.c health.c group_view.c rehearsal.c
    USES base base_net engine_set engine_key engine_store persistence
    LIBRARIES PkgConfig::LIBUV Threads::Threads)
