#include "server/backup/backup_policy.h"
#include <algorithm>
#include <sstream>

namespace raftkv::server {

MemberPolicies::MemberPolicies(Membership members, std::span<const etcdserverpb::Member> published,
                               NodeId self, const BackupPolicy& own)
    : members_(std::move(members)), own_key_(own.key_id), told_{{self, own}} {
  for (const etcdserverpb::Member& member : published) {
    const NodeId id(member.id());
    if (id == self || !members_.Contains(id) || member.backup_policy().empty()) continue;
    std::istringstream(member.backup_policy()) >> told_[id].retention_ms >> told_[id].key_id;
  }
}

uint64_t MemberPolicies::Retention(uint64_t recorded_ms) const {
  uint64_t longest_ms = 0;
  for (const auto& [id, policy] : told_) longest_ms = std::max(longest_ms, policy.retention_ms);
  const bool have_all_told =
      std::ranges::all_of(members_.voters, [this](NodeId id) { return told_.contains(id); });
  return have_all_told ? longest_ms : std::max(longest_ms, recorded_ms);
}

backup::KeyVotes MemberPolicies::CountKeys() const {
  backup::KeyVotes votes{0, 0};
  for (const NodeId id : members_.voters) {
    const auto told = told_.find(id);
    if (told != told_.end() && told->second.retention_ms == 0) continue;
    // A member that has not published its policy is about to.
    const bool is_same = told != told_.end() && told->second.key_id == own_key_;
    ++(is_same ? votes.same : votes.other);
  }
  return votes;
}

std::vector<NodeId> MemberPolicies::VotersWithOtherKey() const {
  std::vector<NodeId> voters;
  for (const auto& [id, policy] : told_) {
    if (members_.IsVoter(id) && policy.retention_ms != 0 && policy.key_id != own_key_)
      voters.push_back(id);
  }
  return voters;
}

}  // namespace raftkv::server
