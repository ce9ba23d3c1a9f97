raftkv_library(raftkv_replay
  SOURCES replay.cc scratch_state.cc
  DEPENDS raftkv_raft raftkv_store)
