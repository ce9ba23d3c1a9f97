raftkv_library(raftkv_datadir
  SOURCES open.cc recovery.cc
  DEPENDS raftkv_wal raftkv_store)
