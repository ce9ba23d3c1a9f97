# The load generator's parts, which tests/bench tests.
raftkv_library(raftkv_bench_parts
  SOURCES channel.cc client.cc cpu_meter.cc generators.cc histogram.cc options.cc output.cc
          precise_timer.cc result.cc runner.cc schedule.cc unary_call.cc
  DEPENDS raftkv_cli raftkv_common raftkv_rpc raftkv_tls raftkv_proto CLI11::CLI11 nlohmann_json::nlohmann_json)
target_include_directories(raftkv_bench_parts PUBLIC ${CMAKE_SOURCE_DIR})

raftkv_binary(raftkv-bench
  SOURCES raftkv_bench.cc DEPENDS raftkv_bench_parts raftkv_allocator)

# What bench/compare measures raftkvd with one node against. Not installed.
add_executable(ceiling ceiling.cc)
target_link_libraries(ceiling PRIVATE
  raftkv_server raftkv_grpc CLI11::CLI11 absl::synchronization raftkv_allocator raftkv_options)
set_target_properties(ceiling PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

# Watches and leases, for bench/compare. Not installed.
add_executable(raftkv-watch-bench watch_bench.cc)
target_link_libraries(raftkv-watch-bench PRIVATE
  raftkv_bench_parts raftkv_grpc absl::synchronization raftkv_allocator raftkv_options)
set_target_properties(raftkv-watch-bench PROPERTIES
  RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
target_compile_options(ceiling PRIVATE ${RAFTKV_TOOL_CODE})
target_compile_options(raftkv-watch-bench PRIVATE ${RAFTKV_TOOL_CODE})

# The load generator of bench/day. Not installed. tests/bench tests the parts that do no I/O.
raftkv_library(raftkv_mix_parts SOURCES mix/ledger.cc mix/meter.cc mix/objects.cc DEPENDS raftkv_bench_parts)
raftkv_binary(raftkv-mix
  SOURCES mix/balancer.cc mix/control_plane.cc mix/main.cc mix/responses.cc mix/traffic.cc mix/watch.cc
  DEPENDS raftkv_mix_parts raftkv_allocator)
target_compile_options(raftkv-mix PRIVATE ${RAFTKV_TOOL_CODE})

# For bench/cores. Sanitizers replace the same functions.
if(NOT RAFTKV_SANITIZE)
  add_library(time_locks SHARED time_locks.cc)
  target_link_libraries(time_locks PRIVATE raftkv_options ${CMAKE_DL_LIBS})
endif()
