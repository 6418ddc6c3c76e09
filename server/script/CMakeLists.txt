room(server_script
    SOURCES api.c bit.c builtins.c bytecode.c cache.c cdata.c compile.c continuation.c convert.c depth.c dialect.c equality.c eval.c
        function.c habits.c header.c hidden_arg.c interpreter.c json.c json_settings.c lenient.c lexer.c libraries.c libraries_change.c
        libraries_load.c msgpack.c
        pack.c pin.c random.c reach.c registering.c resume.c run.c run_command.c sandbox.c scripts.c strings.c traversal.c vm.c watch.c
    USES base server_conf engine_set engine_key engine_store persistence_rdb server_run server_client server_node server_stat
    LIBRARIES lua PkgConfig::OPENSSL)
# watch.c, depth.c, resume.c and lenient.c
target_link_options(cairn_server_script INTERFACE LINKER:--wrap=lua_resume,--wrap=luaD_call,--wrap=luaD_precall
    LINKER:--wrap=lua_checkstack,--wrap=luaO_str2d)
