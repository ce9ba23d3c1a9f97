#include "sim/recovery/lost_majority.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "sim/machine/seams.h"
#include "sim/units.h"

namespace raftkv::sim {
namespace {

constexpr ClusterId kForcedCluster(2);

[[noreturn]] void FailSurvivor(const SimNode& node, const std::string& what) {
  throw Violation(node.name() + ", after a lost majority: " + what);
}

// The node must be down.
SurvivorState ExamineOrFail(SimNode* node) {
  StatusOr<SurvivorState> state = node->Examine();
  node->Crash(CrashKind::kProcess);
  if (!state.ok()) FailSurvivor(*node, "its directory is refused: " + state.status().message());
  return *std::move(state);
}

void CheckLogIsKept(const SimNode& node, const SurvivorState& before, const SurvivorState& after) {
  const auto is_same = [](const Entry& a, const Entry& b) {
    return a.position() == b.position() && a.kind == b.kind && a.bytes() == b.bytes();
  };
  const auto missing = std::ranges::mismatch(before.log, after.log, is_same).in1;
  if (missing == before.log.end()) return;
  FailSurvivor(node, fmt::format("its log has lost the entry {}@{}", missing->index.value(),
                                 missing->term.value()));
}

// Runs a cluster of one member until it has applied its whole log.
void RunAlone(SimNode* node) {
  if (const Status started = node->Start({}); !started.ok()) throw DiskFailed(started.message());
  const uint64_t patience = node->clock().steady + 30 * kSecond;
  const raft::Core& core = node->core();
  while (core.role() != raft::Role::kLeader || core.applied() < core.last_index()) {
    if (node->disk().dead()) throw DiskFailed("power loss");
    if (node->clock().steady > patience) FailSurvivor(*node, "it does not begin to serve");
    node->clock().steady += 10 * kMillisecond;
    node->clock().micros += 10 * kMillisecond;
    node->Wake();
    if (node->HasLogWork()) node->WriteLog();
    while (node->HasApplyWork()) node->ApplySome();
    if (node->HasReports()) node->Report();
    if (node->HasBackgroundWork()) node->RunBackgroundWork();
  }
}

}  // namespace

void LostMajority::ChooseSurvivors() {
  if (world_->plan().of(Fault::kLostMajority) == 0) return;
  const Hosts& hosts = world_->hosts();
  const size_t first = rng_.Below(hosts.size());
  for (size_t i = 0; i < hosts.size() && survivors_.size() < world_->plan().nodes / 2; ++i) {
    Host* const host = hosts[(first + i) % hosts.size()];
    if (host->lost || host->at_risk || !host->node.has_database()) continue;
    SimDisk::Copy& directory = survivors_[host->node.id()];
    directory = host->node.disk().CopyOf(SimNode::kDatabase);
    if (const auto fence = host->node.disk().Find(SimNode::kFence)) {
      directory[SimNode::kFence] = fence->data;
    }
    wall_us_ = host->node.clock().micros;
  }
  revision_seen_ = checker_->history().revision();
}

std::unique_ptr<SimNode> LostMajority::Revive(NodeId id, const SimDisk::Copy& directory) {
  auto node = std::make_unique<SimNode>(id, world_->plan().node, rng_.Next(), &unobserved_);
  node->disk().PutBack(SimNode::kDirectory, directory);
  RAFTKV_CHECK(node->disk().MakeDir(SimNode::kDatabase) == DiskResult::kOk, "a new disk works");
  node->disk().SyncEverything();
  node->clock().micros = wall_us_;
  return node;
}

void LostMajority::Recover() {
  std::unique_ptr<SimNode> best;
  SurvivorState before;
  for (const auto& [id, directory] : survivors_) {
    std::unique_ptr<SimNode> node = Revive(id, directory);
    StatusOr<SurvivorState> state = node->Examine();
    node->Crash(CrashKind::kProcess);
    // It has never got any data, or was removed.
    if (state.status().code() == Code::kFailedPrecondition) continue;
    if (!state.ok()) FailSurvivor(*node, "its directory is refused: " + state.status().message());
    if (best && datadir::IsAtLeastAsGood(before.survivor.last, state->survivor.last)) continue;
    best = std::move(node);
    before = *std::move(state);
  }
  // The only voter is a majority by itself.
  if (!best || before.survivor.IsOnlyVoter()) return;
  world_->Trace(fmt::format("{} is recovered alone: log to {}, of which {} unconfirmed",
                            best->name(), before.survivor.last.index.value(),
                            before.survivor.unconfirmed));
  dice_->Happened(Fault::kLostMajority);
  Force(best.get(), before);
  StartThroughCrash(best.get());
  CheckData(*best, before);
  best->Crash(CrashKind::kPower);
  CheckLogIsKept(*best, before, ExamineOrFail(best.get()));
}

// The power goes during the change or right after it, which must leave the old member or the new.
void LostMajority::Force(SimNode* node, const SurvivorState& before) {
  const datadir::ForceOptions options{
      .new_cluster = kForcedCluster,
      .peer_urls = {"http://survivor:2380"},
      .now = std::chrono::system_clock::time_point(std::chrono::microseconds(wall_us_))};
  for (uint64_t changes_max = rng_.Below(4);; changes_max = UINT64_MAX) {
    const Status forced = node->ForceNewCluster(options, changes_max);
    if (!forced.ok() && !node->disk().power_failed()) FailSurvivor(*node, forced.message());
    node->Crash(CrashKind::kPower);
    const SurvivorState after = ExamineOrFail(node);
    CheckLogIsKept(*node, before, after);
    const bool has_old_id = after.survivor.identity.cluster == before.survivor.identity.cluster;
    if (after.survivor.IsOnlyVoter()) {
      if (has_old_id) FailSurvivor(*node, "it is a cluster of its own under the old cluster's id");
      return;
    }
    if (forced.ok() || !has_old_id || after.survivor.last != before.survivor.last) {
      FailSurvivor(*node, "a power loss has undone the change, or a part of it");
    }
  }
}

void LostMajority::StartThroughCrash(SimNode* node) {
  for (uint64_t changes_max = rng_.Below(100);; changes_max = UINT64_MAX) {
    node->disk().KillAfter(changes_max);
    std::string why;
    try {
      RunAlone(node);
      node->disk().KillAfter(UINT64_MAX);
      if (!node->disk().dead()) return;
    } catch (const DiskFailed& error) {
      why = error.what();
    } catch (const ProcessEnd& error) {
      why = error.what();
    }
    if (!node->disk().power_failed()) FailSurvivor(*node, "it does not start: " + why);
    node->Crash(CrashKind::kPower);
  }
}

void LostMajority::CheckData(const SimNode& node, const SurvivorState& before) const {
  const int64_t revision = node.store().applied().revision;
  if (revision <= revision_seen_) {
    FailSurvivor(node, fmt::format("it goes on at revision {}, but clients may have seen {}",
                                   revision, revision_seen_));
  }
  // The history does not know what entries do that the old cluster never committed.
  if (!before.log.empty() && !checker_->IsCommitted(before.log.back())) return;
  const KeyHistory& history = checker_->history();
  const int64_t old_revision = checker_->RevisionAt(before.survivor.last.index);
  for (const std::string& key : history.Keys()) {
    const KeyChange* const change = history.Find(key, old_revision);
    if (change != nullptr && change->lease != 0) continue;  // its lease may have ended since
    etcdserverpb::RangeRequest request;
    request.set_key(key);
    const auto response = node.store().Range(request);
    if (!response.ok())
      FailSurvivor(node, "can't read " + key + ": " + response.status().message());
    std::optional<std::string> value;
    if (response->kvs_size() > 0) value = response->kvs(0).value();
    if (value != history.ValueAt(key, old_revision)) {
      FailSurvivor(node, key + " is " + ToString(value) + ", which is not what its log says");
    }
  }
}

}  // namespace raftkv::sim
