# A library of its own, because the event loops, the replica and the watches all ask it.
raftkv_library(raftkv_rooms
  SOURCES buffer_room.cc connection_shares.cc http_room.cc lease_room.cc memory_budget.cc places.cc refusals.cc
          scan_room.cc scan_scheduler.cc turns.cc watch_room.cc
  DEPENDS raftkv_common)
target_compile_options(raftkv_rooms PRIVATE ${RAFTKV_HOT_CODE})
