// Derives the backup's key and retention from the flags of all members, so that it does not matter which
// of them leads. Each publishes its own in its attributes.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>
#include "backup/shipper.h"
#include "rpc.pb.h"

namespace raftkv::server {

struct BackupPolicy {
  uint64_t retention_ms = 0;  // 0 if the member keeps no backup
  std::string key_id = {};

  std::string Encode() const { return std::to_string(retention_ms) + " " + key_id; }
};

class MemberPolicies {
 public:
  // `own` outranks what `self` has published before its start.
  MemberPolicies(Membership members, std::span<const etcdserverpb::Member> published, NodeId self,
                 const BackupPolicy& own);

  // Returns the longest retention. `recorded_ms` stands in for voters that have told none.
  uint64_t Retention(uint64_t recorded_ms) const;

  backup::KeyVotes CountKeys() const;
  // Returns the voters that may back up with another key than this member.
  std::vector<NodeId> VotersWithOtherKey() const;

 private:
  Membership members_;
  std::string own_key_;
  std::map<NodeId, BackupPolicy> told_;
};

}  // namespace raftkv::server
