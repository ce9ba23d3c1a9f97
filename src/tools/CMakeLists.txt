# One folder a tool; support is what several of them need.
raftkv_library(raftkv_tools_support
  SOURCES support/new_cluster.cc support/output_file.cc support/scratch.cc support/stop_on_signal.cc support/text.cc
          support/backup_file.cc support/progress.cc support/decode_flags.cc support/usage_text.cc support/columns.cc
  DEPENDS raftkv_cli raftkv_datadir raftkv_decode CLI11::CLI11)
target_compile_options(raftkv_tools_support PRIVATE ${RAFTKV_TOOL_CODE})

add_subdirectory(ctl)
add_subdirectory(dump)
add_subdirectory(check)
