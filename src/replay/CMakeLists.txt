raftkv_library(raftkv_replay
  SOURCES replay.cc
  DEPENDS raftkv_raft raftkv_store)
