# The libraries Cairn stands on, each as an imported or interface target.
find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(LIBUV REQUIRED IMPORTED_TARGET libuv)
pkg_check_modules(ZSTD REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(OPENSSL REQUIRED IMPORTED_TARGET openssl)
pkg_check_modules(CURL REQUIRED IMPORTED_TARGET libcurl)
pkg_check_modules(EXPAT REQUIRED IMPORTED_TARGET expat)
pkg_check_modules(JANSSON REQUIRED IMPORTED_TARGET jansson)
pkg_check_modules(PCRE2 REQUIRED IMPORTED_TARGET libpcre2-8) # regular expressions in JSONPath
pkg_check_modules(MICROHTTPD REQUIRED IMPORTED_TARGET libmicrohttpd)
pkg_check_modules(GNUTLS REQUIRED IMPORTED_TARGET gnutls) # libmicrohttpd's TLS

# RocksDB is linked statically: measured 26 % faster writes than the shared library.
unset(ROCKSDB_LIBRARY CACHE) # ROCKSDB_ROOT may have changed
unset(ROCKSDB_INCLUDE CACHE)
if(ROCKSDB_ROOT)
    find_library(ROCKSDB_LIBRARY librocksdb.a PATHS ${ROCKSDB_ROOT}/lib ${ROCKSDB_ROOT} NO_DEFAULT_PATH REQUIRED)
    find_path(ROCKSDB_INCLUDE rocksdb/c.h PATHS ${ROCKSDB_ROOT}/include NO_DEFAULT_PATH REQUIRED)
else()
    find_library(ROCKSDB_LIBRARY librocksdb.a REQUIRED)
    find_path(ROCKSDB_INCLUDE rocksdb/c.h REQUIRED)
endif()

# tests/rocksdb_versions compiles against the headers of others. Earlier ones lack calls, later ones may have changed some.
file(STRINGS ${ROCKSDB_INCLUDE}/rocksdb/version.h ROCKSDB_NUMBERS REGEX "define ROCKSDB_(MAJOR|MINOR|PATCH) ")
string(REGEX REPLACE ".*MAJOR ([0-9]+).*MINOR ([0-9]+).*PATCH ([0-9]+).*" "\\1.\\2.\\3" ROCKSDB_VERSION "${ROCKSDB_NUMBERS}")
if(ROCKSDB_VERSION VERSION_LESS 7.8)
    message(FATAL_ERROR "RocksDB ${ROCKSDB_VERSION} in ${ROCKSDB_INCLUDE}: 7.8 or later is needed")
elseif(ROCKSDB_VERSION MATCHES "^8\\.([12]\\.[0-9]+|3\\.[0-2]|4\\.[0-3]|5\\.[01]|6\\.[0-2])$")
    message(FATAL_ERROR "RocksDB ${ROCKSDB_VERSION} in ${ROCKSDB_INCLUDE} loses data when a compaction meets a read error. "
        "That is fixed in 8.3.3, 8.4.4, 8.5.2, 8.6.3 and 8.7")
elseif(NOT ROCKSDB_VERSION MATCHES "^(7\\.8|9\\.10)\\.")
    message(WARNING "RocksDB ${ROCKSDB_VERSION} in ${ROCKSDB_INCLUDE}: Cairn is tested only with 7.8 and 9.10")
endif()
add_library(rocksdb INTERFACE)
target_include_directories(rocksdb SYSTEM INTERFACE ${ROCKSDB_INCLUDE})
target_link_libraries(rocksdb INTERFACE ${ROCKSDB_LIBRARY} snappy lz4 zstd bz2 z m dl Threads::Threads)

# Lua 5.1 is linked statically, so that the linker can replace some of its functions with those of server/script/vm.
pkg_check_modules(LUA REQUIRED lua5.1)
find_library(LUA_LIBRARY liblua5.1.a REQUIRED)
add_library(lua INTERFACE)
target_include_directories(lua SYSTEM INTERFACE ${LUA_INCLUDE_DIRS})
target_link_libraries(lua INTERFACE ${LUA_LIBRARY} m)

# jemalloc, except under sanitizers, which bring their own allocator.
add_library(allocator INTERFACE)
if(NOT CAIRN_SANITIZE AND NOT CAIRN_FUZZ)
    pkg_check_modules(JEMALLOC REQUIRED IMPORTED_TARGET jemalloc)
    target_link_libraries(allocator INTERFACE PkgConfig::JEMALLOC)
    target_compile_definitions(allocator INTERFACE CAIRN_JEMALLOC)
endif()
