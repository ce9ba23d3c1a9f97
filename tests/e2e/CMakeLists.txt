# End-to-end tests: real processes on loopback, in Python (Debian's: it has etcd3 and grpc). Every test_*.py below
# this folder is found without being listed. Its tests are in the tier e2e, unless a marker says otherwise (pytest.ini).
# These keep a processor busy. The others mostly wait, so more of them can run at once.
set(busy bench browser compare crash damaged_tables disk_doctor disk_space dump dump_listing large_values limits
    changed_limit costly_requests large_responses large_writes largest_requests lasting_memory long_wal memory_mix
    python_etcd3 rest_watch salvage salvage_etcd salvage_sweep snapshot torture torture_etcd watch_cluster web_page)
# These start first, so that no run ends with one of them alone.
set(long auth_secrets bench compare crash crash_testing_page damaged_tables disk_doctor disk_space etcd_takeover histories lifecycle limits membership migrate
    patroni python_etcd3 raft releases salvage_sweep sites sites_page snapshot torture torture_etcd torture_program upgrade watch_cluster way_back web_page)

# Adds the ctest test `test`, which runs those tests of a file whose markers match `selection`.
function(raftkv_e2e_part test file suite tier selection)
  set(environment
    RAFTKV_BIN_DIR=${CMAKE_BINARY_DIR}/bin
    RAFTKV_E2E_LOGS=${CMAKE_BINARY_DIR}/e2e-logs
    RAFTKV_SANITIZE=${RAFTKV_SANITIZE}
    RAFTKV_PERF=$<STREQUAL:${tier},perf>
    PYTHONDONTWRITEBYTECODE=1
    PYTEST_DISABLE_PLUGIN_AUTOLOAD=1)  # none is needed, and loading them takes half a second
  # 8 processors give clients four event loops, and 2 give a node one loop in all. make test-perf measures the
  # machine as it is. This is a variable, because etcd and early releases would refuse the flag.
  if(RAFTKV_SANITIZE OR tier STREQUAL e2e)
    list(APPEND environment ETCD_PROCESSORS=8)
  elseif(tier STREQUAL main)
    list(APPEND environment ETCD_PROCESSORS=2)
  endif()
  # Each test has a deadline of its own (conftest.py). This one only ends a pytest that hangs.
  raftkv_pytest(${test} ${file} 3600 -m "${selection}")
  raftkv_tier(${tier} ${test})
  set_property(TEST ${test} APPEND PROPERTY LABELS e2e_${suite})
  set_tests_properties(${test} PROPERTIES ENVIRONMENT "${environment}" COST 150)
  if(suite IN_LIST long)
    set_tests_properties(${test} PROPERTIES COST 500)
  endif()
  if(suite IN_LIST busy OR RAFTKV_SANITIZE)
    set_tests_properties(${test} PROPERTIES PROCESSORS ${RAFTKV_BUSY_TEST})
  endif()
endfunction()

# Divides a file among the tiers. The last part takes all that the others leave, so no test can be in none.
function(raftkv_e2e_file file)
  string(REGEX REPLACE "^(.*/)?test_(.*)\\.py$" "\\2" suite ${file})
  if(TEST e2e_${suite})
    message(FATAL_ERROR "Rename tests/e2e/${file}: pytest can't load two files of the same name")
  endif()
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
  file(READ ${file} text)
  set(rest "(quiet or not quiet)")  # all tests
  set(tier e2e)
  if(text MATCHES "mark\\.(perf|quiet)")
    raftkv_e2e_part(e2e_${suite}_perf ${file} ${suite} perf "perf or quiet")
    set(rest "not quiet")
  endif()
  if(RAFTKV_SANITIZE MATCHES address AND text MATCHES "mark\\.asan")
    raftkv_e2e_part(e2e_${suite}_asan ${file} ${suite} e2e "${rest} and asan")
    set_property(TEST e2e_${suite}_asan APPEND PROPERTY LABELS e2e_${suite}_asan)
    string(APPEND rest " and not asan")
  endif()
  if(text MATCHES "mark\\.journey")
    raftkv_e2e_part(e2e_${suite}_journey ${file} ${suite} main "${rest} and journey")
    string(APPEND rest " and not journey")
  endif()
  if(text MATCHES "\npytestmark = [^\n]*mark\\.ecosystem")
    set(tier ecosystem)  # Other tiers may lack what the file imports.
  elseif(text MATCHES "mark\\.ecosystem")
    raftkv_e2e_part(e2e_${suite}_ecosystem ${file} ${suite} ecosystem "${rest} and ecosystem")
    string(APPEND rest " and not ecosystem")
  endif()
  raftkv_e2e_part(e2e_${suite} ${file} ${suite} ${tier} "${rest}")
endfunction()

# What a test does to a stopped node's data.
add_executable(change_value change_value.cc)
target_link_libraries(change_value PRIVATE raftkv_store raftkv_options)

add_executable(split_tables split_tables.cc)
target_link_libraries(split_tables PRIVATE raftkv_store raftkv_options)
target_include_directories(split_tables PRIVATE ${CMAKE_SOURCE_DIR}/tests)

target_compile_options(change_value PRIVATE ${RAFTKV_TEST_CODE})
target_compile_options(split_tables PRIVATE ${RAFTKV_TEST_CODE})

# A disk that hangs. Sanitizers want to be loaded first.
if(NOT RAFTKV_SANITIZE)
  add_library(hang_sync SHARED hang_sync.cc)
  target_link_libraries(hang_sync PRIVATE raftkv_options ${CMAKE_DL_LIBS})
endif()

add_dependencies(main_tier change_value)

file(GLOB_RECURSE files CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} test_*.py)
# These compile, so `make test-packaging` runs them.
list(REMOVE_ITEM files packaging/test_archives.py packaging/test_from_source.py)
# These need other builds: make test-conda, test-dist and test-arm64.
list(FILTER files EXCLUDE REGEX "^platforms/")
if(RAFTKV_SANITIZE)
  list(FILTER files EXCLUDE REGEX "^packaging/")
endif()
foreach(file IN LISTS files)
  raftkv_e2e_file(${file})
endforeach()

# Each of these measures the machine or its disk, and would disturb the others.
set_tests_properties(e2e_torture e2e_torture_etcd PROPERTIES RESOURCE_LOCK torture)
set_tests_properties(e2e_disk_doctor e2e_snapshot PROPERTIES RESOURCE_LOCK syncs)
