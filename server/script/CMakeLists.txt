room(server_script
    SOURCES
        vm/resume.c
        vm/vm.c
        vm/legacy/bytecode.c
        vm/legacy/cdata.c
        vm/legacy/continuation.c
        vm/legacy/depth.c
        vm/legacy/dialect.c
        vm/legacy/equality.c
        vm/legacy/hidden_arg.c
        vm/legacy/lenient.c
        vm/legacy/lexer.c
        vm/legacy/traversal.c
        api.c
        bit.c
        builtins.c
        cache.c
        vm/compile.c
        convert.c
        eval.c
        function.c
        habits.c
        header.c
        interpreter.c
        json.c
        json_settings.c
        libraries.c
        libraries_change.c
        libraries_load.c
        msgpack.c
        pack.c
        pin.c
        random.c
        reach.c
        registering.c
        run.c
        run_command.c
        sandbox.c
        scripts.c
        strings.c
        watch.c
    USES base server_conf engine_set engine_key engine_store persistence_rdb server_run server_client server_node server_stat server_acl
    LIBRARIES lua PkgConfig::OPENSSL)
# watch.c, vm/legacy/depth.c, vm/resume.c and vm/legacy/lenient.c
target_link_options(cairn_server_script INTERFACE LINKER:--wrap=lua_resume,--wrap=luaD_call,--wrap=luaD_precall
    LINKER:--wrap=lua_checkstack,--wrap=luaO_str2d)
