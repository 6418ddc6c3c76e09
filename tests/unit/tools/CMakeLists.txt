unit_test(snapshot SOURCES test_snapshot.c ${CMAKE_SOURCE_DIR}/tools/snapshot/manifest.c ${CMAKE_SOURCE_DIR}/tools/snapshot/answer.c USES base)
unit_test(file_writer SOURCES test_file_writer.c ${CMAKE_SOURCE_DIR}/tools/snapshot/file_writer.c USES base)
