add_library(raftkv_raft_sim STATIC random_run.cc safety_checker.cc sim_disk.cc sim_node.cc)
target_link_libraries(raftkv_raft_sim PUBLIC raftkv_raft PRIVATE raftkv_options)
target_compile_options(raftkv_raft_sim PRIVATE ${RAFTKV_HOT_CODE})
target_include_directories(raftkv_raft_sim PUBLIC ${CMAKE_SOURCE_DIR}/tests)

raftkv_test(raft_random_test OPTIMIZED
  SOURCES random_test.cc
  DEPENDS raftkv_raft_sim
  TIMEOUT 800)

raftkv_test(raft_test
  SOURCES acknowledged_test.cc core_test.cc forks_test.cc message_test.cc progress_test.cc quorum_test.cc raft_log_test.cc read_index_test.cc
          scenario.cc scenario_test.cc
  DEPENDS raftkv_raft_sim)
