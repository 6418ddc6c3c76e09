unit_test(snapshot SOURCES test_snapshot.c ${CMAKE_SOURCE_DIR}/persistence/timeline/manifest.c ${CMAKE_SOURCE_DIR}/base/net/answer.c USES base)
unit_test(file_writer SOURCES test_file_writer.c ${CMAKE_SOURCE_DIR}/tools/snapshot/repository/file_writer.c USES base)
unit_test(operator_input SOURCES test_operator_input.c ${CMAKE_SOURCE_DIR}/tools/snapshot/common/moment.c
    ${CMAKE_SOURCE_DIR}/tools/cli/link_url.c USES base)
unit_test(check_rows SOURCES test_check_rows.c ${CMAKE_SOURCE_DIR}/tools/check_rows.c USES engine_store)
