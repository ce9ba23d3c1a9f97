raftkv_library(raftkv_datadir
  SOURCES force_new_cluster.cc former_clusters.cc history_record.cc markers.cc member_roles.cc
          new_directory.cc old_members.cc open.cc recovery.cc request_files.cc small_files.cc start_record.cc
  DEPENDS raftkv_wal raftkv_store)
