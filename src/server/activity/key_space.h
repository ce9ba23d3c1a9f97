// Adds up the space that the keys of a running store take, by prefix.
#pragma once

#include "activity.pb.h"
#include "common/status.h"
#include "store/kv_store.h"

namespace raftkv::server {

// Reads every version below the prefix, but no large value.
StatusOr<raftkvpb::SpaceResponse> MeasureSpace(const store::KvStore& store,
                                               const raftkvpb::SpaceRequest& request,
                                               const store::MayGoOn& may_go_on);

}  // namespace raftkv::server
