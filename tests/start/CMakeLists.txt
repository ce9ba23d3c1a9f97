raftkv_test(start_test
  SOURCES decide_test.cc history_test.cc
  DEPENDS raftkv_start)
