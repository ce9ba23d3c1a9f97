// Holds what the applied state records about the cluster itself. This data is small, and is also
// kept in memory.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "common/membership.h"
#include "common/status.h"
#include "common/types.h"
#include "rpc.pb.h"
#include "store/engine/engine.h"
#include "store/records/calendar.h"
#include "store/records/copy_mark.h"

namespace raftkv::store {

struct Rules;

struct Alarm {
  NodeId member;
  uint8_t type = 0;  // etcdserverpb.AlarmType

  auto operator<=>(const Alarm&) const = default;
};

// Says where the store stood before the first entry of a term.
struct TermStart {
  Term term;
  Index after_index;
  int64_t after_revision = 0;
};

// Holds the configuration, the alarms, the calendar and the rules. They are equal on every node that
// applied the same entries.
struct ClusterState {
  // The last configuration applied; none before the first.
  std::optional<Membership> configuration;
  std::set<Alarm> alarms;  // the alarms that are raised
  Calendar calendar;
  // Each change makes a new object. ReadClusterState never leaves this null.
  std::shared_ptr<const Rules> rules;
  // Set during a migration. Only the apply thread needs it, so its changes are not published.
  std::optional<CopyMark> copy;
  // What members have published. ReadClusterState leaves this to ReadMembers.
  std::map<NodeId, etcdserverpb::Member> members;

  bool WasRemoved(NodeId member) const {
    return configuration && configuration->removed.contains(member);
  }
};

// Reads the cluster state. Returns kCorruption for a damaged record.
StatusOr<ClusterState> ReadClusterState(rocksdb::DB* db, const FamilyHandle& kv);

// Returns the attributes that members have published by node id, or kCorruption for a damaged record.
StatusOr<std::vector<etcdserverpb::Member>> ReadMembers(rocksdb::DB* db, const FamilyHandle& kv);

}  // namespace raftkv::store
