# The compilers and language standards that Cairn needs, and how its programs find the compiler's runtime libraries.
block()
    set(oldest_GNU 16)
    set(oldest_Clang 22)
    foreach(language C CXX)
        set(oldest ${oldest_${CMAKE_${language}_COMPILER_ID}})
        if(NOT oldest OR CMAKE_${language}_COMPILER_VERSION VERSION_LESS oldest)
            message(FATAL_ERROR "Cairn needs GCC ${oldest_GNU} or Clang ${oldest_Clang}, or a later version, but "
                "${CMAKE_${language}_COMPILER} is ${CMAKE_${language}_COMPILER_ID} ${CMAKE_${language}_COMPILER_VERSION}. "
                "See \"Compiler and CMake\" in docs/install.md.")
        endif()
    endforeach()
endblock()

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

# The compiler is newer than the system, so the system's runtime libraries may be too old for what it generates.
if(CMAKE_C_COMPILER_ID STREQUAL GNU AND CAIRN_SANITIZE)
    execute_process(COMMAND ${CMAKE_C_COMPILER} -print-file-name=libasan.so OUTPUT_VARIABLE sanitizer_runtime
        OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
    file(REAL_PATH ${sanitizer_runtime} sanitizer_runtime)
    cmake_path(GET sanitizer_runtime PARENT_PATH CMAKE_BUILD_RPATH)
elseif(CMAKE_C_COMPILER_ID STREQUAL GNU)
    add_link_options(-static-libstdc++ -static-libgcc)
endif()
