raftkv_library(raftkv_start
  SOURCES catch_up.cc decide.cc decide_rollback.cc decide_rejoin.cc decide_restore.cc inspect.cc member_note.cc rollback_guard.cc rules.cc set_aside.cc starter.cc
          starter_restore.cc supervisor.cc takeover.cc
  DEPENDS raftkv_backup raftkv_datadir)
target_compile_options(raftkv_start PRIVATE ${RAFTKV_COLD_CODE})
