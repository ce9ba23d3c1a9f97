pkg_check_modules(NGHTTP2 REQUIRED IMPORTED_TARGET libnghttp2)

# Everything but main and the shim, so that tests can reach it. It knows a node only from outside: by
# its client API, its process and its files.
raftkv_library(raftkv_torture_lib
  SOURCES cluster.cc options.cc process.cc room.cc run.cc security.cc
          clients/historian.cc clients/lease_holders.cc clients/lockers.cc clients/observer.cc clients/recorder.cc
          clients/data_writers.cc clients/watch_call.cc clients/watchers.cc clients/workload.cc
          faults/nemesis.cc faults/network.cc faults/undo_log.cc faults/wipe.cc
          foreign/compare.cc foreign/mounted_disk.cc foreign/socket_owner.cc foreign/start_command.cc
          judges/answers.cc judges/lease_judge.cc judges/store_history.cc judges/stream_proof.cc judges/watch_judge.cc
          judges/data_ledger.cc judges/lost_writes.cc
          reports/machine.cc reports/report.cc reports/report_html.cc reports/store_meter.cc reports/wording.cc
          backup/backup_proof.cc backup/backup_tools.cc judges/restore_judge.cc
          program/api_call.cc program/client_proxy.cc program/keeper.cc program/program_faults.cc program/program_run.cc
          program/supervisor.cc program/traffic.cc program/wire.cc reports/program_report.cc reports/transcript.cc
  DEPENDS raftkv_check raftkv_ctl raftkv_grpc nlohmann_json::nlohmann_json CLI11::CLI11 PkgConfig::NGHTTP2)
target_compile_options(raftkv_torture_lib PRIVATE ${RAFTKV_TOOL_CODE})
target_compile_definitions(raftkv_torture_lib PRIVATE RAFTKV_VERSION="${PROJECT_VERSION}")

raftkv_binary(raftkv-torture
  SOURCES main.cc
  DEPENDS raftkv_torture_lib)

# Loaded into the nodes, so that the proxy between them knows who calls, and to slow their disks. In
# every build: they are never instrumented themselves, and get on with a node that is.
foreach(shim caller slow_disk)
  set(target raftkv_torture_${shim})
  string(REPLACE _ - file ${target})
  add_library(${target} MODULE faults/shim_${shim}.cc)
  target_link_libraries(${target} PRIVATE raftkv_options ${CMAKE_DL_LIBS})
  target_compile_options(${target} PRIVATE -fno-sanitize=all)
  target_link_options(${target} PRIVATE -fno-sanitize=all)
  set_target_properties(${target} PROPERTIES
    PREFIX "" OUTPUT_NAME ${file}
    LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
  install(TARGETS ${target} DESTINATION lib/raftkv COMPONENT tools)
  add_dependencies(raftkv-torture ${target})
endforeach()

# Loaded into the nodes, for power cuts and clocks. Not with sanitizers, which want to be the first library of a process.
if(NOT RAFTKV_SANITIZE)
  add_library(raftkv_torture_shim MODULE faults/shim.cc faults/shim_clock.cc foreign/shim_go_clock.cc faults/undo_log.cc
              ../common/check.cc ../common/coding.cc ../common/status.cc)
  target_link_libraries(raftkv_torture_shim PRIVATE raftkv_options ${CMAKE_DL_LIBS})
  set_target_properties(raftkv_torture_shim PROPERTIES
    PREFIX "" OUTPUT_NAME raftkv-torture-shim
    LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
  install(TARGETS raftkv_torture_shim DESTINATION lib/raftkv COMPONENT tools)

  # Holds the data of other systems, whose calls the shim can't see.
  pkg_check_modules(FUSE REQUIRED IMPORTED_TARGET fuse3)
  raftkv_binary(raftkv-torture-disk SOURCES foreign/disk_main.cc DEPENDS PkgConfig::FUSE)
  install(TARGETS raftkv-torture-disk DESTINATION lib/raftkv COMPONENT tools)
  add_dependencies(raftkv-torture raftkv_torture_shim raftkv-torture-disk)
endif()
