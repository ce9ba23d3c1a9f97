# Directories, crashes and a file system to break: for these tests, and any others with a database.
add_library(wal_testing STATIC hooked_fs.cc wal_testing.cc)
target_link_libraries(wal_testing PUBLIC raftkv_wal PRIVATE raftkv_options)
target_include_directories(wal_testing PUBLIC ${CMAKE_SOURCE_DIR}/tests)

raftkv_test(wal_codec_test
  SOURCES codec_test.cc
  DEPENDS raftkv_wal)

raftkv_test(wal_fence_test
  SOURCES fence_test.cc
  DEPENDS wal_testing)

raftkv_test(wal_first_start_test
  SOURCES first_start_test.cc
  DEPENDS wal_testing)

raftkv_test(wal_start_check_test
  SOURCES start_check_test.cc
  DEPENDS raftkv_wal)

raftkv_test(wal_scanner_test
  SOURCES wal_scanner_test.cc
  DEPENDS wal_testing
  TIMEOUT 400)

raftkv_test(wal_file_system_test
  SOURCES wal_file_system_test.cc
  DEPENDS wal_testing)

raftkv_test(wal_table_file_system_test
  SOURCES table_file_system_test.cc
  DEPENDS wal_testing)

raftkv_test(wal_blob_file_test
  SOURCES blob_file_test.cc
  DEPENDS wal_testing)

raftkv_test(wal_engine_test
  SOURCES engine_test.cc
  DEPENDS wal_testing)

raftkv_test(wal_info_log_test
  SOURCES info_log_test.cc
  DEPENDS wal_testing)

raftkv_test(wal_engine_kv_test
  SOURCES engine_kv_test.cc
  DEPENDS wal_testing)

raftkv_test(wal_rocksdb_facts_test
  SOURCES rocksdb_facts_test.cc
  DEPENDS wal_testing)
set_source_files_properties(rocksdb_facts_test.cc PROPERTIES
  COMPILE_DEFINITIONS RAFTKV_FAST=$<BOOL:${RAFTKV_FAST}>)

raftkv_test(wal_log_store_test
  SOURCES log_store_test.cc
  DEPENDS wal_testing)

raftkv_test(wal_log_writer_test
  SOURCES log_writer_test.cc
  DEPENDS wal_testing)

raftkv_test(wal_crash_test
  SOURCES crash_test.cc
  DEPENDS wal_testing
  TIMEOUT 400)

# Prints figures; no test.
add_executable(log_space_bench log_space_bench.cc)
target_link_libraries(log_space_bench PRIVATE wal_testing raftkv_options)
