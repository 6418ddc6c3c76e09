# Each folder is a room of the server; main.c composes them. A folder's list holds only files that compile.
foreach(part conf node client run net stat acl pubsub script integrity replication snapshot cluster migration http cmd import)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${part}/CMakeLists.txt)
        add_subdirectory(${part})
    endif()
endforeach()
if(NOT TARGET cairn_server_cmd)
    return()
endif()

# The rooms of the server call each other's hooks, so the linker looks through them until nothing is missing.
set(rooms "")
foreach(name server_import server_cmd server_http server_migration server_cluster server_snapshot server_replication server_integrity server_script server_pubsub server_acl server_stat server_net server_run server_client server_node server_conf cluster persistence persistence_rdb persistence_encrypted persistence_s3
        engine_type
        engine_json
        engine_set engine_store engine_key base)
    if(TARGET cairn_${name})
        list(APPEND rooms cairn_${name})
    endif()
endforeach()
string(REPLACE ";" "," rooms "${rooms}")
set(CAIRN_ROOMS "$<LINK_GROUP:RESCAN,${rooms}>" CACHE INTERNAL "all rooms, for whoever links a whole server")

# The composition, without main: also for tests that need a whole node.
add_library(cairn_server_whole STATIC start_settings.c start_check.c live_settings.c space.c node_open.c node_run.c node_stop.c ports.c memory_split.c memory_watch.c files.c)
target_link_libraries(cairn_server_whole PUBLIC cairn_flags ${CAIRN_ROOMS})

add_executable(cairn_server main.c supervise.c allocator.c pin_code.c)
set_target_properties(cairn_server PROPERTIES OUTPUT_NAME cairn-server RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
target_link_libraries(cairn_server PRIVATE cairn_server_whole allocator)
