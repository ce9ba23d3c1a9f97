raftkv_library(raftkv_start
  SOURCES assess.cc carry_out.cc catch_up.cc choices.cc decide.cc decide_doubt.cc decide_rejoin.cc decide_restore.cc
          decide_rollback.cc decide_running.cc desk.cc inspect.cc member_note.cc rollback_guard.cc rules.cc set_aside.cc
          starter.cc starter_requests.cc starter_restore.cc supervisor.cc supervisor_requests.cc survey.cc wait.cc
  DEPENDS raftkv_backup raftkv_datadir)
target_compile_options(raftkv_start PRIVATE ${RAFTKV_COLD_CODE})
