// Reads the attributes that members have published.
#pragma once

#include <vector>

#include <rocksdb/db.h>

#include "common/status.h"
#include "rpc.pb.h"
#include "store/engine/engine.h"

namespace raftkv::store {

// Returns them by node id, or kCorruption for a damaged record.
StatusOr<std::vector<etcdserverpb::Member>> ReadMembers(rocksdb::DB* db, const FamilyHandle& kv);

}  // namespace raftkv::store
