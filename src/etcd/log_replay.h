// Applies the entries of etcd's log that its database does not contain.
#pragma once

#include "common/status.h"
#include "etcd/data_directory.h"
#include "etcd/progress.h"
#include "store/kv_store.h"

namespace raftkv::etcd {

// `state` must have been imported from the directory's database. Each entry has the effect that it
// has in etcd, where it may also fail. If that effect is not certain, returns kFailedPrecondition
// and says what to do; `state` is then of no use.
Status ReplayTail(const DataDirectory& directory, store::KvStore* state, Progress* progress);

}  // namespace raftkv::etcd
