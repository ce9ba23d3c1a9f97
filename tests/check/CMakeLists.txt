add_library(check_testing STATIC every_order.cc random_history.cc)
target_link_libraries(check_testing PUBLIC raftkv_check PRIVATE raftkv_options)
target_include_directories(check_testing PUBLIC ${CMAKE_SOURCE_DIR}/tests)

raftkv_test(check_test
  SOURCES checker_test.cc history_file_test.cc problem_test.cc program_test.cc revisions_test.cc
          speed_test.cc
  DEPENDS check_testing
  TIMEOUT 300)
add_dependencies(check_test raftkv-check)
