set(sandbox ${CMAKE_BINARY_DIR}/generated/server/sandbox.c)
embed(${sandbox} sandbox sandbox.lua)

room(server_script
    SOURCES ${sandbox} api.c cache.c convert.c depth.c dialect.c eval.c function.c header.c interpreter.c json.c libraries.c msgpack.c pack.c reach.c registering.c run.c run_command.c scripts.c walk.c watch.c
    USES base server_conf engine_set engine_key engine_store persistence_rdb server_run server_client server_node server_stat
    LIBRARIES luajit PkgConfig::OPENSSL)
