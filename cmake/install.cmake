# What `cmake --install` copies, and the Debian package (cpack -G DEB).
#
# The components `programs`, `manual` and `service` go below the prefix. The component `system` is for the package cairn-server only.
include(GNUInstallDirs)
set(CMAKE_SKIP_INSTALL_ALL_DEPENDENCY ON)
set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME programs)
set(deploy ${CMAKE_SOURCE_DIR}/tools/deploy)

install(TARGETS cairn_server cairn-check cairn-cluster cairn-kube cairn-snapshot RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
install(FILES ${deploy}/completion.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME cairn-server)
foreach(program cairn-check cairn-cluster cairn-snapshot)
    install(CODE "file(CREATE_LINK cairn-server \
        \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/${CMAKE_INSTALL_DATADIR}/bash-completion/completions/${program}\" SYMBOLIC)")
endforeach()
install(FILES ${deploy}/man/cairn-server.1 ${deploy}/man/cairn-check.1 ${deploy}/man/cairn-cluster.1 ${deploy}/man/cairn-snapshot.1
    ${deploy}/man/cairn-kube.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(DIRECTORY tools/dashboards/ DESTINATION ${CMAKE_INSTALL_DATADIR}/cairn/dashboards
    FILES_MATCHING PATTERN "*.json" PATTERN "*.yml" PATTERN __pycache__ EXCLUDE)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
install(DIRECTORY docs/ DESTINATION ${CMAKE_INSTALL_DOCDIR} COMPONENT manual)
install(FILES README.md CHANGELOG.md SECURITY.md DESTINATION ${CMAKE_INSTALL_DOCDIR} COMPONENT manual)
install(FILES LICENSE DESTINATION ${CMAKE_INSTALL_DOCDIR} RENAME copyright COMPONENT manual)
install(CODE "
    cmake_path(APPEND manual \"\${CMAKE_INSTALL_PREFIX}/\" \"${CMAKE_INSTALL_DOCDIR}\")
    execute_process(COMMAND \"${Python3_EXECUTABLE}\" \"${CMAKE_SOURCE_DIR}/cmake/manual_links.py\" \"${CMAKE_SOURCE_DIR}\"
        \"\$ENV{DESTDIR}\${manual}\" COMMAND_ERROR_IS_FATAL ANY)" COMPONENT manual)

# The unit names /usr/local; the prefix may be another one, also than at configuration.
install(CODE "file(READ ${deploy}/cairn-server.service unit)\nset(unit_file ${CMAKE_BINARY_DIR}/cairn-server.service)" COMPONENT service)
install(CODE [[
    string(REPLACE /usr/local ${CMAKE_INSTALL_PREFIX} unit "${unit}")
    file(WRITE ${unit_file} "${unit}")
    file(INSTALL ${unit_file} DESTINATION ${CMAKE_INSTALL_PREFIX}/lib/systemd/system)]] COMPONENT service)

# postinst copies node.conf to /etc/cairn once.
install(DIRECTORY DESTINATION /etc/cairn COMPONENT system EXCLUDE_FROM_ALL)
install(FILES ${deploy}/node.conf DESTINATION ${CMAKE_INSTALL_DATADIR}/cairn COMPONENT system EXCLUDE_FROM_ALL)
install(FILES ${deploy}/logrotate DESTINATION /etc/logrotate.d RENAME cairn-server COMPONENT system EXCLUDE_FROM_ALL)

set(CPACK_PACKAGE_NAME cairn-server)
set(CPACK_PACKAGE_CONTACT "the developers of Cairn <cairn@localhost>")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "durable Redis Cluster on RocksDB")
set(CPACK_PACKAGE_DESCRIPTION "Cairn speaks the protocol, the commands and the cluster bus of Redis and keeps its data on disk:
a restart loses nothing that was acknowledged, and the data may be larger than the memory.")
set(CPACK_GENERATOR DEB)
set(CPACK_SET_DESTDIR ON)
set(CPACK_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_PROJECT_CONFIG_FILE ${CMAKE_SOURCE_DIR}/cmake/package.cmake)
set(CPACK_CAIRN_TOOLS_PROJECTS "${CMAKE_BINARY_DIR};cairn;programs;/" "${CMAKE_BINARY_DIR};cairn;manual;/")
set(CPACK_INSTALL_CMAKE_PROJECTS ${CPACK_CAIRN_TOOLS_PROJECTS} "${CMAKE_BINARY_DIR};cairn;service;/" "${CMAKE_BINARY_DIR};cairn;system;/")
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION database)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_DEPENDS "adduser, init-system-helpers")
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS redis-tools)
# It has all files of cairn-tools. The two do not conflict, because installing the tools on a node would then remove its service.
set(CPACK_DEBIAN_PACKAGE_PROVIDES cairn-tools)
set(CPACK_DEBIAN_PACKAGE_REPLACES cairn-tools)
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA ${deploy}/debian/conffiles ${deploy}/debian/postinst ${deploy}/debian/prerm
    ${deploy}/debian/postrm)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
include(CPack)
