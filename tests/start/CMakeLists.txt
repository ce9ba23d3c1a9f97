raftkv_test(start_test
  SOURCES assess_test.cc carry_out_test.cc decide_test.cc force_new_cluster_test.cc history_test.cc member_note_test.cc
          rollback_test.cc start_record_test.cc
  DEPENDS raftkv_start wal_testing)
