# CPack reads this file when it runs. `cpack -G DEB -D CAIRN_PACKAGE=tools` makes the package for an administrator's machine, which has no
# service. It does have the server program, because cairn-snapshot runs a private server to test or export a backup.
if(CAIRN_PACKAGE STREQUAL "tools")
    set(CPACK_PACKAGE_NAME cairn-tools)
    string(APPEND CPACK_PACKAGE_DESCRIPTION_SUMMARY " (programs without the service)")
    set(CPACK_INSTALL_CMAKE_PROJECTS ${CPACK_CAIRN_TOOLS_PROJECTS})
    foreach(field CONTROL_EXTRA DEPENDS PROVIDES REPLACES)
        unset(CPACK_DEBIAN_PACKAGE_${field})
    endforeach()
elseif(DEFINED CAIRN_PACKAGE AND NOT CAIRN_PACKAGE STREQUAL "server")
    message(FATAL_ERROR "CAIRN_PACKAGE must be server or tools")
endif()
