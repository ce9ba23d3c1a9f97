# One folder a tool; support is what several of them need.
raftkv_library(raftkv_tools_support
  SOURCES support/new_cluster.cc support/output_file.cc support/stop_on_signal.cc support/text.cc
  DEPENDS raftkv_store raftkv_wal CLI11::CLI11)

add_subdirectory(ctl)
add_subdirectory(dump)
add_subdirectory(check)
