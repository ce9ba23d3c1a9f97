# Writes etcd's snapshots. A serving node does that, so it is fully optimized.
raftkv_library(raftkv_etcd_export
  SOURCES bolt_writer.cc export.cc history_export.cc record_sorter.cc
  DEPENDS raftkv_store)

# Reads etcd's snapshots and data directories.
raftkv_library(raftkv_etcd
  SOURCES accounts.cc bolt_reader.cc convert.cc data_directory.cc database.cc import.cc
          input_file.cc log_reader.cc log_replay.cc members.cc origin.cc progress.cc
          file_stamps.cc v2_store.cc log_files.cc
  DEPENDS raftkv_etcd_export raftkv_store raftkv_wal nlohmann_json::nlohmann_json)
target_compile_options(raftkv_etcd PRIVATE ${RAFTKV_TOOL_CODE})
