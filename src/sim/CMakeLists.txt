# A cluster in one thread. machine/seams.cc takes the place of library functions, so it is no part of the
# library: a program has to name it.
raftkv_library(raftkv_sim
  SOURCES cluster.cc faults.cc network.cc plan.cc runner.cc simulation.cc summary.cc world.cc bad_days/site.cc
          bad_days/old_copies.cc bad_days/operator.cc bad_days/story.cc bad_days/two_sites.cc
          clients/filler.cc clients/kv_clients.cc clients/lease_clients.cc clients/list_clients.cc
          clients/requests.cc clients/rights_client.cc clients/watch_clients.cc host/executor.cc host/host.cc
          host/host_calls.cc host/host_views.cc host/host_volume.cc host/threads.cc judges/backup_judge.cc
          judges/bad_table.cc judges/checker.cc judges/checker_branches.cc judges/fork_judge.cc judges/history_judge.cc
          judges/key_history.cc judges/loss_judge.cc judges/rights_model.cc judges/watcher.cc machine/coroutine.cc machine/disk.cc
          machine/env.cc machine/file_system.cc machine/workers.cc node/front_end.cc node/node.cc
          node/node_calls.cc node/services.cc clients/limited_client.cc
          recovery/memory_place.cc sickness/availability_judge.cc
          sickness/illness.cc sickness/sickness.cc timed/processor.cc timed/scenario.cc timed/timed_run.cc
  DEPENDS raftkv_server nlohmann_json::nlohmann_json)
if(RAFTKV_STATIC)
  # RocksDB is an archive there. The linker takes the first definition, which is that of machine/seams.cc.
  target_link_options(raftkv_sim INTERFACE LINKER:--allow-multiple-definition)
endif()

raftkv_binary(raftkv-sim
  SOURCES main.cc machine/seams.cc
  DEPENDS raftkv_sim raftkv_cli CLI11::CLI11 ${CMAKE_DL_LIBS})
set_target_properties(raftkv-sim PROPERTIES ENABLE_EXPORTS TRUE UNITY_BUILD OFF)
set_source_files_properties(main.cc PROPERTIES COMPILE_OPTIONS "${RAFTKV_TOOL_CODE}")
