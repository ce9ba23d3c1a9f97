// Applies the entries of etcd's log that its database does not contain.
#pragma once

#include <optional>
#include "common/status.h"
#include "etcd/data_directory.h"
#include "etcd/progress.h"
#include "rights.pb.h"
#include "store/kv_store.h"

namespace raftkv::etcd {

// `state` must have been imported from the directory's database. Each entry has the effect that it
// has in etcd, where it may also fail. If that effect is not certain, returns kFailedPrecondition
// and says what to do; `state` is then of no use.
Status ReplayTail(const DataDirectory& directory, store::KvStore* state, Progress* progress);

// With its default timeouts, etcd grants no shorter lease.
inline constexpr int64_t kEtcdTtlMinS = 2;

// Returns the change of users or roles that a request makes, without any password.
std::optional<rights::Change> RightsChangeOf(const pb::Request& request);

}  // namespace raftkv::etcd
