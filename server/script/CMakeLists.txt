room(server_script
    SOURCES
        vm/core/state.c
        vm/legacy/bytecode.c
        vm/legacy/cdata.c
        vm/legacy/continuation.c
        vm/legacy/depth.c
        vm/legacy/dialect.c
        vm/legacy/equality.c
        vm/legacy/hidden_arg.c
        vm/legacy/lenient.c
        vm/legacy/lenient_string.c
        vm/legacy/lexer.c
        vm/legacy/traversal.c
        vm/compile.c
        vm/resume.c
        vm/vm.c
        api.c
        bit.c
        builtins.c
        cache.c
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

# The functions of Lua that vm/ replaces. The linker reads Lua's library after this one, so it is told beforehand that it needs them.
set(replaced lua_checkstack lua_resume lua_setmetatable luaD_call luaD_precall luaG_ordererror luaH_new luaH_set luaH_setnum luaH_setstr
    luaO_str2d luaS_newlstr luaS_resize luaT_gettmbyobj)
if(CAIRN_SANITIZE MATCHES thread)
    target_compile_definitions(cairn_server_script PRIVATE CAIRN_WRAP_LONGJMP)
    list(APPEND replaced __longjmp_chk)
endif()
foreach(name ${replaced})
    target_link_options(cairn_server_script INTERFACE LINKER:--wrap=${name},--undefined=__wrap_${name})
endforeach()
