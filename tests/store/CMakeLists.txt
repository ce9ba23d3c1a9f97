# What the tests of the store share: a node's applied state on a real RocksDB.
raftkv_library(raftkv_store_harness
  SOURCES store_harness.cc
  DEPENDS raftkv_store)
target_include_directories(raftkv_store_harness PUBLIC ${CMAKE_SOURCE_DIR}/tests)

raftkv_test(store_mvcc_test
  SOURCES mvcc_test.cc
  DEPENDS raftkv_store)
raftkv_test(store_newest_versions_test
  SOURCES newest_versions_test.cc
  DEPENDS raftkv_store)
raftkv_test(store_scenario_test
  SOURCES scenario_test.cc
  DEPENDS raftkv_store_harness)
raftkv_test(store_model_test
  SOURCES model_test.cc random_requests.cc reference_model.cc
  DEPENDS raftkv_store_harness
  TIMEOUT 300)
raftkv_test(store_command_test
  SOURCES command_test.cc put_body_test.cc
  DEPENDS raftkv_store_harness)
raftkv_test(store_kv_store_test
  SOURCES kv_store_test.cc
  DEPENDS raftkv_store_harness)
raftkv_test(store_answer_test
  SOURCES answer_test.cc
  DEPENDS raftkv_store_harness)
raftkv_test(store_delete_count_test
  SOURCES delete_count_test.cc
  DEPENDS raftkv_store_harness)
raftkv_test(store_in_memory_test
  SOURCES in_memory_test.cc
  DEPENDS raftkv_store_harness)
raftkv_test(store_session_limits_test
  SOURCES session_limits_test.cc
  DEPENDS raftkv_store_harness)
raftkv_test(store_lease_test
  SOURCES lease_test.cc
  DEPENDS raftkv_store_harness)
raftkv_test(store_rights_test
  SOURCES key_set_test.cc auth_state_test.cc authorize_test.cc rights_applier_test.cc
  DEPENDS raftkv_store_harness)
raftkv_test(store_rights_model_test
  SOURCES rights_model_test.cc random_requests.cc reference_model.cc
          ${CMAKE_SOURCE_DIR}/src/sim/judges/rights_model.cc
  DEPENDS raftkv_store_harness
  TIMEOUT 300)
raftkv_test(store_cluster_clock_test
  SOURCES cluster_clock_test.cc
  DEPENDS raftkv_store_harness)
raftkv_test(store_apply_loop_test
  SOURCES apply_loop_test.cc
  DEPENDS raftkv_store_harness)

raftkv_test(store_snapshot_test
  SOURCES damaged_tables_test.cc snapshot_test.cc raise_revision_test.cc
  DEPENDS raftkv_store_harness)
raftkv_test(store_switch_test
  SOURCES switch_test.cc
  DEPENDS raftkv_store_harness)
raftkv_test(store_cluster_state_test
  SOURCES cluster_state_test.cc
  DEPENDS raftkv_store_harness)
