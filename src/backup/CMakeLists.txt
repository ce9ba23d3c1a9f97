# Continuous backups, whichever place holds them: place/ has the real ones.
raftkv_library(raftkv_backup
  SOURCES catalog.cc format.cc histories.cc rebuild.cc retention.cc shipper.cc verify.cc
  DEPENDS raftkv_replay raftkv_wal)
target_compile_options(raftkv_backup PRIVATE ${RAFTKV_TOOL_CODE})
