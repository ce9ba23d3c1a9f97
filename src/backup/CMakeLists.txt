# Continuous backups, whichever place holds them: place/ has the real ones.
raftkv_library(raftkv_backup
  SOURCES caretaker.cc catalog.cc changes_reader.cc format.cc full_copy.cc histories.cc lost_cluster.cc merging.cc ownership.cc planner.cc
          read_back.cc rebuild.cc retention.cc shipper.cc shipper_series.cc survey.cc verify.cc beacon.cc
  DEPENDS raftkv_replay raftkv_wal)
target_compile_options(raftkv_backup PRIVATE ${RAFTKV_TOOL_CODE})
