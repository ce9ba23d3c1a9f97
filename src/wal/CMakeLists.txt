raftkv_library(raftkv_wal
  SOURCES entry_codec.cc fence.cc first_start.cc keys.cc log_store.cc log_write.cc log_writer.cc
          start_check.cc commit_note.cc
  DEPENDS raftkv_raft raftkv_engine)
