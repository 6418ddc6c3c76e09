# Cairn: one binary, built from rooms. A room is a folder with an explicit list of sources and of the rooms it may use.
if(CMAKE_VERSION VERSION_LESS 4.4)
    message(FATAL_ERROR "Cairn needs CMake 4.4 or later, but this is ${CMAKE_VERSION}. See \"Compiler and CMake\" in docs/install.md.")
endif()
cmake_minimum_required(VERSION 4.4)
file(STRINGS base/version.h version_line REGEX "define CAIRN_VERSION ")
string(REGEX MATCH "[0-9.]+" version "${version_line}")
project(cairn VERSION ${version} LANGUAGES C CXX)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS base/version.h)

set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)

include(cmake/compilers.cmake)
include(cmake/options.cmake)
include(cmake/libraries.cmake)
include(cmake/embed.cmake)
include(cmake/room.cmake)

add_subdirectory(base)
add_subdirectory(engine)
add_subdirectory(persistence)
add_subdirectory(cluster)
add_subdirectory(server)
# Every command passes through these libraries. With -fPIC alone, the compiler may not inline a function that is not static. And a vector
# load of two fields that were just stored one by one makes the processor wait for both stores.
foreach(hot base engine_set persistence server_run server_script)
    target_compile_options(cairn_${hot} PRIVATE -fno-semantic-interposition -fno-tree-slp-vectorize)
endforeach()
# The sanitizer presets use -Og, which compiles in three fifths of the time of -O2. Their tests spend most of their time in these libraries.
if(CAIRN_SANITIZE AND CAIRN_OPTIMIZE MATCHES -Og)
    foreach(hot base engine_key engine_set persistence)
        target_compile_options(cairn_${hot} PRIVATE -O2)
    endforeach()
    target_compile_definitions(cairn_engine_type PRIVATE XXH_NO_INLINE_HINTS=1) # gcc cannot obey them at -Og
endif()
add_subdirectory(tools)
include(cmake/install.cmake)
if(CAIRN_TESTS)
    enable_testing()
    add_subdirectory(tests)
endif()
add_subdirectory(bench)
