# Build options and the flags that every room is compiled with.
option(CAIRN_TESTS "Build the unit tests and the simulator" ON)
option(CAIRN_BENCH "Build the micro benchmarks" OFF)
option(CAIRN_FUZZ "Build the fuzzers (clang only)" OFF)
option(CAIRN_WERROR "Treat compiler warnings as errors, as tests/run and the development presets do" OFF)
option(CAIRN_CHECK_SLOW "Whole-structure invariants" OFF)
set(CAIRN_SANITIZE "" CACHE STRING "Sanitizers, as for -fsanitize=: address,undefined or thread")
set(ROCKSDB_ROOT "" CACHE PATH "A RocksDB of your own: its include/ and lib/ are used in place of the system's")

if(NOT CMAKE_BUILD_TYPE)
    set(CMAKE_BUILD_TYPE Release)
endif()
# -g1 gives backtraces their functions and lines, and compiles faster than -g. The presets for sanitizers and fuzzers also optimize less.
set(CAIRN_OPTIMIZE "-O2 -g1" CACHE STRING "The levels of optimization and of debug information")
set(CMAKE_C_FLAGS_RELEASE "${CAIRN_OPTIMIZE}")
set(CMAKE_CXX_FLAGS_RELEASE "${CAIRN_OPTIMIZE}")

# RocksDB is linked statically into every program, which takes GNU ld three to ten seconds of processor time each.
# Some versions of mold, such as that of Debian 13, cannot read a linker script of GCC 16.
include(CheckLinkerFlag)
check_linker_flag(C -fuse-ld=mold CAIRN_MOLD_WORKS)
if(CAIRN_MOLD_WORKS AND NOT CMAKE_CROSSCOMPILING)
    add_link_options(-fuse-ld=mold)
endif()

add_library(cairn_flags INTERFACE)
target_compile_options(cairn_flags INTERFACE
    $<$<COMPILE_LANGUAGE:C>:-Wall -Wextra $<$<BOOL:${CAIRN_WERROR}>:-Werror> -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wvla>
    -fno-omit-frame-pointer)
target_include_directories(cairn_flags INTERFACE ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR}/generated)
target_compile_definitions(cairn_flags INTERFACE _GNU_SOURCE)
if(CAIRN_CHECK_SLOW)
    target_compile_definitions(cairn_flags INTERFACE CAIRN_CHECK_SLOW)
endif()
if(CAIRN_SANITIZE)
    target_compile_options(cairn_flags INTERFACE -fsanitize=${CAIRN_SANITIZE} -fno-sanitize-recover=all)
    target_link_options(cairn_flags INTERFACE -fsanitize=${CAIRN_SANITIZE})
    # These warnings of gcc rely on the optimizer and are often false in instrumented code. The release build checks them.
    if(CMAKE_C_COMPILER_ID STREQUAL GNU)
        target_compile_options(cairn_flags INTERFACE -Wno-maybe-uninitialized -Wno-format-truncation -Wno-format-overflow
            -Wno-stringop-truncation -Wno-stringop-overflow -Wno-stringop-overread -Wno-array-bounds -Wno-restrict -Wno-nonnull
            -Wno-clobbered -Wno-use-after-free -Wno-dangling-pointer -Wno-free-nonheap-object -Wno-alloc-size-larger-than)
    endif()
endif()
if(CAIRN_FUZZ)
    # Undefined behaviour ends a fuzzer. Pointer arithmetic is left to the asan preset: clang reports NULL + 0 for every empty buffer,
    # and libFuzzer would trace the comparisons that the check adds.
    target_compile_options(cairn_flags INTERFACE -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=all
        -fno-sanitize=pointer-overflow)
    target_link_options(cairn_flags INTERFACE -fsanitize=address,undefined)
endif()
