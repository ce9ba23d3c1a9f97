// Makes the database of a raftkv member from the directory of an etcd member.
#pragma once

#include <string>

#include "common/status.h"
#include "etcd/data_directory.h"
#include "etcd/progress.h"
#include "store/engine/engine.h"

namespace raftkv::etcd {

// Makes the database `engine.path`, with etcd's ids and members, and with the state at the end of
// etcd's log. That includes entries that may never have been committed. If this fails or is killed,
// the database may exist and be incomplete. Returns an origin with only the fields about the state,
// which don't depend on how much of it was only in the log.
StatusOr<pb::Origin> Convert(const DataDirectory& directory, const std::string& member_name,
                             const store::EngineOptions& engine, Progress* progress);

// Gives a converted database the token key and the password hashes of `chosen`, which must have the
// same state.
Status AdoptSecrets(const store::EngineOptions& engine, const pb::Origin& chosen);

}  // namespace raftkv::etcd
