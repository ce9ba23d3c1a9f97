# A cluster in one thread. machine/seams.cc takes the place of library functions, so it is no part of the
# library: a program has to name it.
raftkv_library(raftkv_sim
  SOURCES judges/bad_table.cc judges/checker.cc clients.cc cluster.cc machine/disk.cc machine/env.cc faults.cc machine/file_system.cc first_start.cc judges/key_history.cc
          node/lease_service.cc leases.cc network.cc node/node.cc node/node_services.cc plan.cc quiet.cc rights.cc judges/rights_model.cc runner.cc node/watch_service.cc judges/watcher.cc watches.cc
          timed/scenario.cc timed/timed_cluster.cc
  DEPENDS raftkv_replica raftkv_wal raftkv_store nlohmann_json::nlohmann_json)
if(RAFTKV_FAST)
  # RocksDB is an archive there. The linker takes the first definition, which is that of machine/seams.cc.
  target_link_options(raftkv_sim INTERFACE LINKER:--allow-multiple-definition)
endif()

raftkv_binary(raftkv-sim
  SOURCES main.cc machine/seams.cc
  DEPENDS raftkv_sim CLI11::CLI11 ${CMAKE_DL_LIBS})
target_compile_definitions(raftkv-sim PRIVATE RAFTKV_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
set_target_properties(raftkv-sim PROPERTIES ENABLE_EXPORTS TRUE UNITY_BUILD OFF)
