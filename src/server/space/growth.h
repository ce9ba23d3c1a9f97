// Measures how fast the data grows, from the stored history and the stamps of its revisions.
//
// The size on disk can't tell that: it moves in steps of whole flushes and merges, and hides a slow
// growth for days. The history also survives a restart, and is the same at every member.
#pragma once

#include <cstdint>

#include "common/status.h"
#include "monitor.pb.h"
#include "store/kv_store.h"

namespace raftkv::server {

// Looks at the hour before `clock_ms` on the cluster's clock, or at less if there were very many
// changes or they are compacted. Waits for the disk.
StatusOr<raftkvpb::GrowthResponse> MeasureGrowth(store::Engine* engine, const store::KvStore& state,
                                                 uint64_t clock_ms,
                                                 const store::MayGoOn& may_go_on);

}  // namespace raftkv::server
