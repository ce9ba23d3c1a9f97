# Benchmarks that use what the tests have. bench/counts compares what doesn't depend on the machine's
# speed with bench/counts.json.
add_executable(micro_bench ${CMAKE_SOURCE_DIR}/bench/micro_bench.cc)
target_link_libraries(micro_bench PRIVATE
  raftkv_store_harness wal_testing raftkv_server raftkv_bench_parts raftkv_options benchmark::benchmark)
set_target_properties(micro_bench PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
target_include_directories(micro_bench PRIVATE ${CMAKE_SOURCE_DIR}/tests)

if(NOT RAFTKV_SANITIZE)
  add_library(count_hashed SHARED ${CMAKE_SOURCE_DIR}/bench/count_hashed.cc)
  target_link_libraries(count_hashed PRIVATE raftkv_options ${CMAKE_DL_LIBS})
  add_dependencies(micro_bench count_hashed)
  add_test(NAME bench_counts
    COMMAND ${CMAKE_SOURCE_DIR}/bench/counts --build ${CMAKE_BINARY_DIR} --only steady)
  add_test(NAME bench_counts_perf
    COMMAND ${CMAKE_SOURCE_DIR}/bench/counts --build ${CMAKE_BINARY_DIR} --only load-dependent)
  set_tests_properties(bench_counts bench_counts_perf PROPERTIES TIMEOUT 900 SKIP_RETURN_CODE 77 COST 300
    PROCESSORS ${RAFTKV_BUSY_TEST})
  raftkv_tier(e2e bench_counts)
  raftkv_tier(perf bench_counts_perf)
endif()

raftkv_pytest(bench_page test_page.py 120)
raftkv_pytest(bench_rate_search test_rate_search.py 60)

raftkv_test(bench_test
  SOURCES channel_test.cc generators_test.cc histogram_test.cc mix_test.cc options_test.cc output_test.cc
          schedule_test.cc
  DEPENDS raftkv_mix_parts)
