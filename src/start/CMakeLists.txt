raftkv_library(raftkv_start
  SOURCES decide.cc decide_rejoin.cc decide_restore.cc inspect.cc member_note.cc rules.cc set_aside.cc starter.cc
          starter_restore.cc supervisor.cc
  DEPENDS raftkv_backup raftkv_datadir)
target_compile_options(raftkv_start PRIVATE ${RAFTKV_COLD_CODE})
