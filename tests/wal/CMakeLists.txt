# Directories, crashes and a file system to break: for these tests, and any others with a database.
add_library(wal_testing STATIC hooked_fs.cc wal_testing.cc)
target_link_libraries(wal_testing PUBLIC raftkv_wal PRIVATE raftkv_options)
target_include_directories(wal_testing PUBLIC ${CMAKE_SOURCE_DIR}/tests)

raftkv_test(wal_test
  SOURCES blob_file_test.cc block_cache_test.cc codec_test.cc engine_kv_test.cc engine_test.cc first_start_test.cc info_log_test.cc
          log_store_test.cc rocksdb_facts_test.cc start_check_test.cc table_file_system_test.cc
          scan_file_system_test.cc tier_plan_test.cc wal_file_system_test.cc
  DEPENDS wal_testing)
target_compile_definitions(wal_test PRIVATE RAFTKV_ROCKSDB_ASSERTS=$<NOT:$<OR:$<BOOL:${RAFTKV_FAST}>,$<BOOL:${RAFTKV_CONDA}>>>)

# The parts that have threads.
raftkv_test(wal_threads_test
  SOURCES fence_test.cc log_writer_test.cc
  DEPENDS wal_testing)

raftkv_test(wal_crash_test OPTIMIZED
  SOURCES crash_test.cc wal_scanner_test.cc
  DEPENDS wal_testing
  E2E *AndOfTheRecoveryFromIt *.ATailCutAtAnyByte*  # long sweeps
  TIMEOUT 800)

# Prints figures; no test.
add_executable(log_space_bench log_space_bench.cc)
target_compile_options(log_space_bench PRIVATE ${RAFTKV_TEST_CODE})
target_link_libraries(log_space_bench PRIVATE wal_testing raftkv_options)
