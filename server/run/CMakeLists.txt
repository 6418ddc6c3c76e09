set(facts ${CMAKE_BINARY_DIR}/generated/server/command_facts.c)
find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_custom_command(OUTPUT ${facts}
    COMMAND ${CMAKE_COMMAND} -E make_directory ${CMAKE_BINARY_DIR}/generated/server
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/cmake/command_facts.py
            ${CMAKE_SOURCE_DIR}/server/cmd/commands.tsv ${CMAKE_SOURCE_DIR}/server/cmd/summaries.tsv ${facts}
    DEPENDS ${CMAKE_SOURCE_DIR}/cmake/command_facts.py ${CMAKE_SOURCE_DIR}/server/cmd/commands.tsv
            ${CMAKE_SOURCE_DIR}/server/cmd/summaries.tsv)

room(server_run
    SOURCES ${facts} registry.c keys.c redact.c resp.c resp_scan.c reply.c errors.c events.c session.c busy.c multi.c stats.c slot_usage.c hot_keys.c execute.c execute_keys.c execute_check.c execute_inside.c inside.c oversize.c element_limit.c read_ahead.c transaction.c pool.c waiting.c parked.c replay.c replay_walk.c
            after_write.c interrupted.c dialect.c
    USES base engine_set engine_key engine_type persistence server_conf server_client server_node
    LIBRARIES Threads::Threads)
