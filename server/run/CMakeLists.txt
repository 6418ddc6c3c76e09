set(facts ${CMAKE_BINARY_DIR}/generated/server/command_facts.c)
find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_custom_command(OUTPUT ${facts}
    COMMAND ${CMAKE_COMMAND} -E make_directory ${CMAKE_BINARY_DIR}/generated/server
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/cmake/command_facts.py
            ${CMAKE_SOURCE_DIR}/server/cmd/commands.tsv ${CMAKE_SOURCE_DIR}/server/cmd/summaries.tsv ${facts}
    DEPENDS ${CMAKE_SOURCE_DIR}/cmake/command_facts.py ${CMAKE_SOURCE_DIR}/server/cmd/commands.tsv
            ${CMAKE_SOURCE_DIR}/server/cmd/summaries.tsv)

room(server_run
    SOURCES
        ${facts}
        access.c
        busy.c
        dialect.c
        element_limit.c
        errors.c
        events.c
        execute.c
        execute_check.c
        execute_inside.c
        execute_keys.c
        hot_keys.c
        inside.c
        interrupted.c
        keys.c
        multi.c
        oversize.c
        parked.c
        pool.c
        read_ahead.c
        redact.c
        registry.c
        replay.c
        replay_walk.c
        reply.c
        resp.c
        resp_scan.c
        session.c
        slot_usage.c
        stats.c
        transaction.c
        waiting.c
    USES base engine_set engine_key engine_type persistence server_conf server_client server_node
    LIBRARIES Threads::Threads)
