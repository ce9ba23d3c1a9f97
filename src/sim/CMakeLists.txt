# A cluster in one thread. machine/seams.cc takes the place of library functions, so it is no part of the
# library: a program has to name it.
raftkv_library(raftkv_sim
  SOURCES cluster.cc faults.cc first_start.cc healing.cc host.cc network.cc plan.cc quiet.cc runner.cc
          bad_days/day.cc bad_days/judge.cc bad_days/machine.cc bad_days/machine_calls.cc bad_days/machine_data.cc
          bad_days/machine_upkeep.cc bad_days/site.cc bad_days/story.cc
          clients/kv_clients.cc clients/lease_clients.cc clients/list_clients.cc clients/requests.cc clients/rights_client.cc clients/watch_clients.cc
          judges/backup_judge.cc judges/bad_table.cc judges/checker.cc judges/key_history.cc judges/rights_model.cc judges/watcher.cc
          machine/coroutine.cc machine/disk.cc machine/env.cc machine/file_system.cc
          node/lease_service.cc node/node.cc node/node_services.cc node/node_survivor.cc node/scan_service.cc node/watch_service.cc
          recovery/backups.cc recovery/lost_majority.cc recovery/memory_place.cc
          sickness/availability_judge.cc sickness/illness.cc sickness/sick_cluster.cc
          filling/filling_cluster.cc filling/filling_member.cc
          timed/scenario.cc timed/timed_cluster.cc
  DEPENDS raftkv_backup raftkv_replica raftkv_start raftkv_wal raftkv_store nlohmann_json::nlohmann_json)
if(RAFTKV_FAST)
  # RocksDB is an archive there. The linker takes the first definition, which is that of machine/seams.cc.
  target_link_options(raftkv_sim INTERFACE LINKER:--allow-multiple-definition)
endif()

raftkv_binary(raftkv-sim
  SOURCES main.cc machine/seams.cc
  DEPENDS raftkv_sim raftkv_cli CLI11::CLI11 ${CMAKE_DL_LIBS})
target_compile_definitions(raftkv-sim PRIVATE RAFTKV_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
set_target_properties(raftkv-sim PROPERTIES ENABLE_EXPORTS TRUE UNITY_BUILD OFF)
set_source_files_properties(main.cc PROPERTIES COMPILE_OPTIONS "${RAFTKV_TOOL_CODE}")
