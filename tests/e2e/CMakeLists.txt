# End-to-end tests: real processes on loopback, in Python (Debian's: it has etcd3 and grpc). Each
# file is one ctest test. They run alone, because they time elections and one cluster at a time is
# enough for a small machine.
function(raftkv_e2e_test name timeout)
  set(environment
    RAFTKV_BIN_DIR=${CMAKE_BINARY_DIR}/bin
    RAFTKV_E2E_LOGS=${CMAKE_BINARY_DIR}/e2e-logs
    PYTHONDONTWRITEBYTECODE=1)
  add_test(NAME e2e_${name}
    COMMAND /usr/bin/python3 -m pytest -q test_${name}.py
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(e2e_${name} PROPERTIES
    TIMEOUT ${timeout}
    RUN_SERIAL TRUE
    ENVIRONMENT "${environment}")
endfunction()

# What a test does to a stopped node's data.
add_executable(change_value change_value.cc)
target_link_libraries(change_value PRIVATE raftkv_store raftkv_options)

# A disk that hangs. Sanitizers want to be loaded first.
if(NOT RAFTKV_SANITIZE)
  add_library(hang_sync SHARED hang_sync.cc)
  target_link_libraries(hang_sync PRIVATE raftkv_options ${CMAKE_DL_LIBS})
endif()

raftkv_e2e_test(history 120)
raftkv_e2e_test(clients 180)
raftkv_e2e_test(large_values 250)
raftkv_e2e_test(lease 240)
raftkv_e2e_test(locks 180)
raftkv_e2e_test(python_etcd3 330)
raftkv_e2e_test(watch 180)
raftkv_e2e_test(watch_cluster 300)
raftkv_e2e_test(rest 120)
raftkv_e2e_test(rest_watch 180)
raftkv_e2e_test(gateway 120)
raftkv_e2e_test(replay 60)
raftkv_e2e_test(hostile_requests 240)
raftkv_e2e_test(etcd_habits 180)
raftkv_e2e_test(patroni 200)
raftkv_e2e_test(clock 120)
raftkv_e2e_test(http_connections 240)
raftkv_e2e_test(tls 240)
raftkv_e2e_test(tls_peers 300)
raftkv_e2e_test(browser 120)
raftkv_e2e_test(web_page 400)
raftkv_e2e_test(monitoring 240)
raftkv_e2e_test(migrate 300)
raftkv_e2e_test(auth 180)
raftkv_e2e_test(auth_cluster 240)
raftkv_e2e_test(auth_http 120)
raftkv_e2e_test(auth_clients 120)
raftkv_e2e_test(auth_secrets 310)
raftkv_e2e_test(raft 240)
raftkv_e2e_test(lifecycle 300)
raftkv_e2e_test(limits 400)
raftkv_e2e_test(process 180)
raftkv_e2e_test(tools 120)
raftkv_e2e_test(ctl_coordination 120)
raftkv_e2e_test(ctl_certs 120)
raftkv_e2e_test(dump_listing 180)
raftkv_e2e_test(membership 400)
raftkv_e2e_test(snapshot 240)
raftkv_e2e_test(backup 240)
raftkv_e2e_test(full_disk 180)
raftkv_e2e_test(alarms 240)
raftkv_e2e_test(fence 120)
raftkv_e2e_test(first_start 240)
raftkv_e2e_test(verify 180)
raftkv_e2e_test(dump 300)
raftkv_e2e_test(crash 400)
raftkv_e2e_test(upgrade 1800)
raftkv_e2e_test(bench 300)
raftkv_e2e_test(disk_doctor 400)
raftkv_e2e_test(torture 700)
raftkv_e2e_test(torture_etcd 500)
# They wait most of the time, and time nothing.
set_tests_properties(e2e_history e2e_python_etcd3 PROPERTIES RUN_SERIAL FALSE)
