#include "sim/host.h"

namespace raftkv::sim {

Host* Hosts::Add(const NodeOptions& options, uint64_t seed, NodeObserver* observer) {
  hosts_.push_back(std::make_unique<Host>(NodeId(hosts_.size() + 1), options, seed, observer));
  return hosts_.back().get();
}

Host* Hosts::Find(NodeId id) const {
  return id.none() || id.value() > hosts_.size() ? nullptr : hosts_[id.value() - 1].get();
}

Host* Hosts::Any(Rng* rng) const { return hosts_[rng->Below(hosts_.size())].get(); }

Host* Hosts::Leader() const {
  Host* leader = nullptr;
  for (const auto& host : hosts_) {
    if (!host->node.up() || host->node.core().role() != raft::Role::kLeader) continue;
    if (leader == nullptr || host->node.core().term() > leader->node.core().term()) {
      leader = host.get();
    }
  }
  return leader;
}

Host* Hosts::RunningLeader(uint64_t now) const {
  Host* const leader = Leader();
  return leader == nullptr || leader->paused_until > now ? nullptr : leader;
}

bool Hosts::IsMember(const Host& host) const {
  const Host* const leader = Leader();
  return leader != nullptr && leader->node.core().membership().Contains(host.node.id());
}

}  // namespace raftkv::sim
