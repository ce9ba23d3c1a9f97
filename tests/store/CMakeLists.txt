# What the tests of the store share: a node's applied state on a real RocksDB.
raftkv_library(raftkv_store_harness
  SOURCES store_harness.cc
  DEPENDS raftkv_store)
target_include_directories(raftkv_store_harness PUBLIC ${CMAKE_SOURCE_DIR}/tests)

raftkv_test(store_test
  SOURCES answer_test.cc auth_state_test.cc authorize_test.cc cluster_clock_test.cc cluster_state_test.cc
          command_test.cc copy_test.cc damaged_tables_test.cc delete_count_test.cc in_memory_test.cc key_set_test.cc
          kv_store_test.cc lease_test.cc mvcc_test.cc put_body_test.cc raise_revision_test.cc read_cost_test.cc
          rights_applier_test.cc scenario_test.cc session_limits_test.cc snapshot_test.cc value_layout_test.cc
          aged_store_test.cc calendar_test.cc revision_times_test.cc slices_test.cc rules_test.cc
          format_migration_test.cc quotas/quota_applier_test.cc
  DEPENDS raftkv_store_harness)

# The parts that have threads.
raftkv_test(store_threads_test
  SOURCES apply_loop_test.cc key_counts_test.cc live_index_test.cc memtable_test.cc switch_test.cc
          memory/rocksdb_memory_test.cc
  DEPENDS raftkv_store_harness)

raftkv_test(store_model_test OPTIMIZED
  SOURCES model_test.cc random_requests.cc reference_model.cc rights_model_test.cc spilled_reads_test.cc
          prefix_counts_test.cc
          ${CMAKE_SOURCE_DIR}/src/sim/judges/rights_model.cc
  DEPENDS raftkv_store_harness
  E2E *
  TIMEOUT 600)

# `make test` takes the first few seeds.
if(NOT RAFTKV_SANITIZE)
  add_dependencies(main_tier store_model_test)
  add_test(NAME store_model_test.few_seeds COMMAND store_model_test)
  set_tests_properties(store_model_test.few_seeds PROPERTIES ENVIRONMENT RAFTKV_SEEDS=2 TIMEOUT 600 COST 100
    PROCESSORS ${RAFTKV_BUSY_TEST} LABELS store_model_test)
endif()
