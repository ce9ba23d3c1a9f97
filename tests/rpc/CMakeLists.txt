raftkv_test(rpc_test
  SOURCES byte_queue_test.cc connection_test.cc event_loop_test.cc server_test.cc wire_test.cc
  DEPENDS raftkv_rpc)
