// Knows which database holds which cluster history, and judges what happens between histories: how one
// begins, and when its data may be given up. Within each history, a Checker judges.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <vector>

#include "sim/cluster.h"

namespace raftkv::sim {

// The functions throw Violation.
class HistoryJudge {
 public:
  explicit HistoryJudge(World* world) : world_(world) {}

  const std::map<HistoryId, std::unique_ptr<Cluster>>& clusters() const { return clusters_; }

  // Finds or begins the history of a database that `host` is about to run, and notes it in `data`.
  void OnOpened(const Host& host, const datadir::Directory& directory, Truth* data);
  void OnAcknowledged(uint64_t request) { acknowledged_.insert(request); }
  // An operator who recovers gives up the cluster's writes so far, but no later ones.
  void OnRecovering(const Truth& survivor);
  // `witnesses` are the clusters that have just told this node that they have a quorum.
  void OnSetAside(const Host& host, const Truth& data,
                  const std::vector<const Cluster*>& witnesses);
  // Checks the configuration with which a leader heals a node. `running` is its id if it could go on.
  static void CheckHealing(const Membership& before, const Membership& after, NodeId fresh,
                           NodeId running);

 private:
  std::unique_ptr<Cluster> Begin(const Host& host, const datadir::Directory& directory,
                                 const Truth& data);

  World* const world_;
  std::map<HistoryId, std::unique_ptr<Cluster>> clusters_;
  std::map<std::pair<const Cluster*, NodeId>, uint64_t> last_runs_;  // as in Truth
  std::set<uint64_t> acknowledged_;
  std::map<const Cluster*, uint64_t> given_up_to_;  // request ids, by Cluster::root
};

}  // namespace raftkv::sim
