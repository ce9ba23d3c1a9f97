raftkv_test(common_test
  SOURCES coding_test.cc crc32c_test.cc formats_test.cc identity_test.cc mailbox_test.cc membership_test.cc moment_test.cc percent_test.cc stop_test.cc utf8_test.cc
          new_file_test.cc worker_pool_test.cc wire_texts_test.cc shares_test.cc
  DEPENDS raftkv_common)
