// Reads users and roles from the kv column family.
#pragma once

#include <rocksdb/db.h>

#include "common/status.h"
#include "store/engine/engine.h"
#include "store/rights/auth_state.h"

namespace raftkv::store {

// Reads all users and roles. Returns kCorruption if a record is damaged or missing.
StatusOr<AuthState> ReadAuthState(rocksdb::DB* db, const FamilyHandle& kv);

}  // namespace raftkv::store
