raftkv_library(raftkv_datadir
  SOURCES force_new_cluster.cc former_clusters.cc history_record.cc marker_files.cc member_roles.cc
          new_directory.cc old_members.cc open.cc recover_request.cc recovery.cc rollback_choice.cc
  DEPENDS raftkv_wal raftkv_store)
