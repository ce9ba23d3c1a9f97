// Chooses among machines: those that the clients of one cluster history can use, or those of a site.
#pragma once

#include <utility>
#include <vector>

#include "sim/host/host.h"

namespace raftkv::sim {

class Hosts {
 public:
  // With a `cluster`, members of other histories count as down.
  explicit Hosts(std::vector<Host*> hosts, const Cluster* cluster = nullptr)
      : hosts_(std::move(hosts)), cluster_(cluster) {}

  auto begin() const { return hosts_.begin(); }
  auto end() const { return hosts_.end(); }
  size_t size() const { return hosts_.size(); }
  Host* operator[](size_t position) const { return hosts_[position]; }

  bool Runs(const Host& host) const {
    return host.runs() && (cluster_ == nullptr || host.cluster() == cluster_);
  }
  // Works like Host::Later, but does nothing unless the member runs.
  void On(Host* host, uint64_t delay_us, std::function<void()> run) const {
    if (Runs(*host)) host->Later(delay_us, std::move(run));
  }
  // Picks a random machine, which may be down.
  Host* Any(Rng* rng) const { return hosts_[rng->Below(hosts_.size())]; }
  // Returns the leader with the highest term, or null if no member leads.
  Host* Leader() const {
    Host* leader = nullptr;
    for (Host* host : hosts_) {
      if (!Runs(*host) || !host->node.leads()) continue;
      if (leader == nullptr || host->node.core().term() > leader->node.core().term()) leader = host;
    }
    return leader;
  }
  // Returns null also if the leader is paused.
  Host* RunningLeader() const {
    Host* const leader = Leader();
    return leader == nullptr || leader->is_paused() ? nullptr : leader;
  }
  // Returns whether there is a leader, and its configuration has this node.
  bool IsMember(const Host& host) const {
    const Host* const leader = Leader();
    return leader != nullptr && leader->node.core().membership().Contains(host.node.id());
  }

 private:
  std::vector<Host*> hosts_;
  const Cluster* cluster_;
};

}  // namespace raftkv::sim
