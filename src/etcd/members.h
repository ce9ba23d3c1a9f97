// Finds out who the members of a stopped etcd's cluster are.
#pragma once

#include <map>
#include <set>
#include <string>

#include "common/membership.h"
#include "common/status.h"
#include "etcd/database.h"
#include "etcd/log_reader.h"

namespace raftkv::etcd {

struct Members {
  std::map<NodeId, pb::Member> present;
  std::set<NodeId> removed;
};

// Returns the members as of the end of `log`. `snap_directory` is member/snap.
StatusOr<Members> ReadMembers(const std::string& snap_directory, const Database& database,
                              const Log& log);

// Returns them as a configuration of raftkv, or an error if it can't use one of their URLs.
StatusOr<Membership> MembershipOf(const Members& members);

}  // namespace raftkv::etcd
