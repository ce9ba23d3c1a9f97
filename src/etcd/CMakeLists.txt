# etcd's files: reads its snapshots and data directories, and writes its snapshots.
raftkv_library(raftkv_etcd
  SOURCES accounts.cc bolt_reader.cc bolt_writer.cc convert.cc data_directory.cc database.cc export.cc import.cc
          input_file.cc log_reader.cc log_replay.cc members.cc origin.cc progress.cc record_sorter.cc
          file_stamps.cc v2_store.cc
  DEPENDS raftkv_store raftkv_wal nlohmann_json::nlohmann_json)
target_compile_options(raftkv_etcd PRIVATE ${RAFTKV_TOOL_CODE})
