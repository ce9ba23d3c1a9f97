// Finds the locks among the keys of a store, and tells who holds each and who waits.
#pragma once

#include <cstddef>
#include <string>

#include "activity.pb.h"
#include "common/status.h"
#include "store/kv_store.h"

namespace raftkv::server {

inline constexpr size_t kListedLocksMax = 100;  // of each kind
inline constexpr size_t kListedWaitersMax = 20;

StatusOr<raftkvpb::LocksResponse> ListLocks(const store::KvStore& store, const std::string& prefix,
                                            const store::MayGoOn& may_go_on);

}  // namespace raftkv::server
