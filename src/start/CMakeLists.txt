raftkv_library(raftkv_start
  SOURCES decide.cc decide_rejoin.cc inspect.cc member_note.cc rules.cc set_aside.cc starter.cc supervisor.cc
  DEPENDS raftkv_datadir)
target_compile_options(raftkv_start PRIVATE ${RAFTKV_COLD_CODE})
