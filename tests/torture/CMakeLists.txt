raftkv_test(torture_test
  SOURCES answers_test.cc cluster_test.cc lease_judge_test.cc machine_test.cc network_test.cc
          recorder_test.cc report_test.cc shim_test.cc store_history_test.cc watch_judge_test.cc
          watchers_test.cc foreign_test.cc lockers_test.cc restore_judge_test.cc revision_judge_test.cc
          data_ledger_test.cc lost_writes_test.cc store_meter_test.cc program_report_test.cc traffic_test.cc
  DEPENDS raftkv_torture_lib
  E2E Shim.AFullDiskIsTheProcessesOwn)  # It needs root.
if(NOT RAFTKV_SANITIZE)
  # What a process under the shim does to its files.
  add_executable(shim_probe shim_probe.cc)
  target_link_libraries(shim_probe PRIVATE raftkv_options)
  add_dependencies(torture_test raftkvd shim_probe raftkv_torture_shim raftkv_torture_caller)
  target_compile_definitions(torture_test PRIVATE RAFTKV_HAS_SHIM)
endif()
