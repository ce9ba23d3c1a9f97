raftkv_library(raftkv_raft
  SOURCES acknowledged.cc config.cc config_history.cc core.cc election.cc forks.cc invariants.cc lineage.cc message.cc progress.cc quorum.cc raft_log.cc
          read_index.cc reads.cc replication.cc snapshots.cc
  DEPENDS raftkv_common)
target_compile_options(raftkv_raft PRIVATE ${RAFTKV_HOT_CODE})
