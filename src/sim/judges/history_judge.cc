#include "sim/judges/history_judge.h"

#include <fmt/core.h>

#include <algorithm>

#include "sim/judges/backup_judge.h"
#include "sim/judges/loss_judge.h"

namespace raftkv::sim {
namespace {

// A rollback keeps the log, so one checker judges both histories.
ClusterHistory WithoutRollbacks(ClusterHistory history) {
  for (const HistoryBranch& branch : std::exchange(history.ancestors, {})) {
    if (branch.is_rollback) {
      (history.ancestors.empty() ? history.id : history.ancestors.back().id) = branch.id;
    } else {
      history.ancestors.push_back(branch);
    }
  }
  return history;
}

Membership MembershipAt(const wal::RecoveredLog& log, Index index) {
  Membership members = log.membership;
  for (const auto& config : log.configs) {
    if (config.index <= index) members = config.membership;
  }
  return members;
}

}  // namespace

void HistoryJudge::OnOpened(const Host& host, const datadir::Directory& directory, Truth* data) {
  const datadir::Recovered& found = directory.recovered;
  if (world_->plan().has_old_copies) {
    std::unique_ptr<Cluster>& only = clusters_[HistoryId()];
    if (!only) only = std::make_unique<Cluster>(world_, 0, found.log.membership);
    data->cluster = only.get();
    return;
  }
  const HistoryId history = WithoutRollbacks(found.history).id;
  const NodeId id = directory.engine->identity().node;
  // Unless the database is as the member's last run has left it, its log is not known.
  const auto has_changed = [&](Cluster* cluster) {
    const auto last = last_runs_.find({cluster, id});
    if (last == last_runs_.end() || last->second == data->run) return false;
    cluster->checker.OnDamaged(id);
    return true;
  };
  if (!clusters_.contains(history)) {
    has_changed(data->cluster);
    clusters_.emplace(history, Begin(host, directory, *data));
  }
  Cluster* const cluster = clusters_.at(history).get();
  if (has_changed(cluster) && data->cluster == nullptr && found.log.membership.IsVoter(id)) {
    throw Violation(host.name() + " begins again under its id, and has forgotten its promises");
  }
  if (data->cluster != cluster) data->older_copy.clear();
  data->cluster = cluster;
  data->run = last_runs_[{cluster, id}] = world_->NewId();
}

std::unique_ptr<Cluster> HistoryJudge::Begin(const Host& host, const datadir::Directory& directory,
                                             const Truth& data) {
  const datadir::Recovered& found = directory.recovered;
  const store::NodeIdentity& identity = directory.engine->identity();
  auto cluster = std::make_unique<Cluster>(world_, data.site, found.log.membership);
  const std::vector<HistoryBranch> ancestors = WithoutRollbacks(found.history).ancestors;
  // A crash may have kept the nearest ancestors from ever running.
  const auto branch = std::ranges::find_if(
      ancestors, [this](const HistoryBranch& each) { return clusters_.contains(each.id); });
  if (branch == ancestors.end()) {
    if (data.must_not_found)
      throw Violation(host.name() + " begins an empty cluster although it has a backup");
    if (world_->backups->LastShipped(host.site()) == 0) world_->losses->GiveUpAllSoFar(host.site());
    return cluster;
  }
  Cluster& parent = *clusters_.at(branch->id);
  cluster->root = parent.root;
  cluster->parent = &parent;
  cluster->begun_at = world_->now();
  cluster->is_recovered = branch->is_recovery;
  const store::AppliedRecord applied = found.kv_store->applied();
  if (!branch->is_recovery) {
    if (host.flags.restore.if_empty) world_->losses->GiveUpAllButBackup(host.site(), &parent);
    world_->backups->OnRestored(host, parent.checker.LastWrite(branch->position.index));
    cluster->checker.ContinueRestored(parent.checker, branch->position.index, applied);
    return cluster;
  }
  const Membership former = MembershipAt(found.log, branch->position.index);
  if (!former.Contains(identity.node)) ++world_->recoveries_from_newcomers;
  const bool has_left = former.voters != std::set{identity.node} || former.IsJoint();
  if (has_left && identity.cluster == branch->cluster) {
    throw Violation(host.name() + " is a cluster of its own under the old cluster's id");
  }
  parent.checker.SettleInterrupted(host.node, identity.node, applied.position);
  cluster->checker.ContinueRecovered(parent.checker, identity.node, found,
                                     has_left && !data.keeps_revisions);
  return cluster;
}

void HistoryJudge::OnRecovering(const Truth& survivor) {
  if (survivor.cluster == nullptr) return;
  given_up_to_[survivor.cluster->root] = world_->NewId();
  world_->losses->OnGoingAlone(survivor);
}

void HistoryJudge::OnSetAside(const Host& host, const Truth& data,
                              const std::vector<const Cluster*>& witnesses) {
  if (data.is_given_up) return;
  // Writes seem older than a recovery if the survivor's clock was set back since, or this host's was
  // set forward. docs/internals/durability.md states that limit.
  const uint64_t recovery = given_up_to_[data.cluster->root];
  for (const auto& other : world_->hosts) {
    const Cluster* const theirs = other->truth() != nullptr ? other->truth()->cluster : nullptr;
    if (recovery == 0 || std::ranges::count(witnesses, theirs) == 0) continue;
    if (theirs->root == data.cluster->root &&
        std::max(other->clock_set_back_at, host.clock_set_forward_at) > recovery)
      return;
  }
  for (const auto& [id, position] : data.cluster->checker.writes()) {
    const auto keeps = [write = id](const Cluster* other) {
      return other->checker.writes().contains(write);
    };
    if (id <= recovery || !acknowledged_.contains(id) || !data.log.Holds(position) ||
        std::ranges::any_of(witnesses, keeps) ||
        (host.Record().has_replacement() && world_->backups->CanRestore(id))) {
      continue;
    }
    throw Violation(
        fmt::format("{} sets the acknowledged write {} aside unasked, for a cluster that lacks it",
                    host.name(), id));
  }
}

void HistoryJudge::CheckHealing(const Membership& before, const Membership& after, NodeId fresh,
                                NodeId running) {
  if (!after.Contains(fresh))
    throw Violation("a node is healed under its id, but has forgotten its promises");
  if (after.IsVoter(fresh))
    throw Violation("a healed node counts for the quorum before it has any data");
  const auto healing = static_cast<size_t>(std::ranges::count_if(
      after.learners, [&after](NodeId id) { return after.info.at(id).promote; }));
  if (before.IsVoter(running) && healing >= after.voters.size()) {
    throw Violation(fmt::format("{} members are healed at once, and only {} have data and a vote",
                                healing, after.voters.size()));
  }
}

}  // namespace raftkv::sim
