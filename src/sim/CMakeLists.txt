# A cluster in one thread. seams.cc takes the place of library functions, so it is no part of the
# library: a program has to name it.
raftkv_library(raftkv_sim
  SOURCES bad_table.cc checker.cc clients.cc cluster.cc disk.cc env.cc faults.cc file_system.cc first_start.cc key_history.cc
          lease_service.cc leases.cc network.cc node.cc node_services.cc plan.cc quiet.cc rights.cc rights_model.cc runner.cc watch_service.cc watcher.cc watches.cc
          timed/scenario.cc timed/timed_cluster.cc
  DEPENDS raftkv_replica raftkv_wal raftkv_store nlohmann_json::nlohmann_json)
if(RAFTKV_FAST)
  # RocksDB is an archive there. The linker takes the first definition, which is that of seams.cc.
  target_link_options(raftkv_sim INTERFACE LINKER:--allow-multiple-definition)
endif()

raftkv_binary(raftkv-sim
  SOURCES main.cc seams.cc
  DEPENDS raftkv_sim CLI11::CLI11 ${CMAKE_DL_LIBS})
target_compile_definitions(raftkv-sim PRIVATE RAFTKV_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
set_target_properties(raftkv-sim PROPERTIES ENABLE_EXPORTS TRUE UNITY_BUILD OFF)
