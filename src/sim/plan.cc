#include "sim/plan.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "sim/units.h"

namespace raftkv::sim {
namespace {

constexpr std::array<std::string_view, kFaultKinds> kNames{
    "power-loss",  "kill",      "mid-io",     "harsh-loss", "lost-tail",  "bit-rot",
    "pause",       "partition", "loss",       "duplicate",  "slow",       "sync-error",
    "write-error", "no-space",  "skew",       "clock-jump", "transfer",   "membership",
    "isolate",     "flaky",     "read-error", "slow-disk",  "short-read", "session-limits",
    "wiped",       "rights",    "bad-table",  "backup",     "heal",       "lost-majority",
    "mishap",      "illness",   "filling"};

// Tiny limits make watches fall behind and their responses come in parts.
server::WatchHubOptions ChooseWatchOptions(Rng* rng) {
  server::WatchHubOptions options;
  options.progress_interval = std::chrono::milliseconds(rng->Between(100, 3000));
  options.near_revisions_max = static_cast<int64_t>(rng->Between(1, 30));
  if (rng->Percent(50)) options.recent_bytes_max = rng->Below(5000);
  if (rng->Percent(50)) options.limits.stream_bytes_max = rng->Between(1, 2000);
  if (rng->Percent(20)) options.limits.events_bytes_max = rng->Between(1, 5000);
  if (rng->Percent(50)) options.limits.fragment_bytes = rng->Between(1, 500);
  if (rng->Percent(30)) options.limits.answers_max = rng->Between(1, 3);
  // With little memory for recent changes, revisions of a few changes are streamed too.
  if (options.recent_bytes_max < 2500) {
    options.revision_bytes_max = options.recent_bytes_max / 10;
    options.step_bytes_max = options.recent_bytes_max + 300;
  }
  return options;
}

// Tiny limits make scans of a few keys pause, give up their places, wait for memory and be refused.
server::ScanLimits ChooseScanLimits(Rng* rng, uint64_t value_bytes) {
  server::ScanLimits limits;
  limits.reserve_places = limits.reserve_bytes = 0;
  limits.try_keys = rng->Below(3);
  limits.turns = rng->Between(1, 2);
  limits.slice_keys = rng->Between(1, 5);
  limits.slice_bytes = rng->Between(200, 600);
  limits.short_slices = rng->Between(1, 3);
  limits.short_places = rng->Between(1, 3);
  limits.long_places = rng->Between(1, 3);
  limits.connection_places = rng->Between(1, 2);
  limits.waiting_max = rng->Between(2, 8);
  limits.connection_waiting_max = rng->Between(1, 4);
  const uint64_t answer_bytes = 2000 + value_bytes;
  limits.shared_bytes = rng->Between(1, answer_bytes);
  limits.bytes_max = rng->Between(answer_bytes, 5 * answer_bytes);
  limits.unsent_bytes_max = rng->Between(1, answer_bytes);
  limits.connection_unsent_bytes_max = rng->Between(1, answer_bytes);
  return limits;
}

// Tiny limits make counts of a few keys use spans, join them and forget them.
store::KeyCountLimits ChooseCountLimits(Rng* rng) {
  store::KeyCountLimits limits;
  limits.span_keys = rng->Between(1, 3);
  if (rng->Percent(30)) limits.spans_per_scan = rng->Between(3, 6);
  if (rng->Percent(30)) limits.memory_bytes = rng->Between(500, 4000);
  return limits;
}

void ChooseFaults(Rng* rng, const PlanLimits& limits, Plan* plan) {
  std::set<Fault> wanted = limits.with;
  if (limits.is_bad_day || limits.has_old_copies) wanted.insert(Fault::kMishap);
  if ((limits.is_bad_day || limits.has_old_copies) && rng->Percent(35)) wanted.insert(Fault::kHeal);
  if (limits.has_sick_members) wanted.insert(Fault::kIllness);
  if (limits.has_filling_disks) wanted.insert(Fault::kFilling);
  const auto sometimes = [&](Fault fault, uint64_t percent, uint64_t low, uint64_t high) {
    const bool on = (rng->Percent(percent) && !limits.has_preset()) || wanted.contains(fault);
    const uint64_t amount = rng->Between(low, high);
    if (on) plan->faults[static_cast<size_t>(fault)] = amount;
  };
  sometimes(Fault::kPowerLoss, 60, 2 * kSecond, 30 * kSecond);
  sometimes(Fault::kProcessKill, 40, 2 * kSecond, 30 * kSecond);
  sometimes(Fault::kMidIo, 60, 2 * kSecond, 30 * kSecond);
  sometimes(Fault::kHarshLoss, 40, 1 * kSecond, 15 * kSecond);
  sometimes(Fault::kLostTail, 30, 2 * kSecond, 20 * kSecond);
  sometimes(Fault::kBitRot, 20, 5 * kSecond, 40 * kSecond);
  sometimes(Fault::kPause, 30, 5 * kSecond, 30 * kSecond);
  sometimes(Fault::kPartition, 50, 3 * kSecond, 30 * kSecond);
  sometimes(Fault::kMessageLoss, 50, 1, 20);
  sometimes(Fault::kDuplicate, 40, 1, 20);
  sometimes(Fault::kSlowMessage, 40, 1, 20);
  sometimes(Fault::kSyncError, 25, 5 * kSecond, 60 * kSecond);
  sometimes(Fault::kWriteError, 25, 5 * kSecond, 60 * kSecond);
  sometimes(Fault::kNoSpace, 20, 10 * kSecond, 60 * kSecond);
  sometimes(Fault::kSkew, 30, 1, 30);
  sometimes(Fault::kClockJump, 20, 5 * kSecond, 60 * kSecond);
  sometimes(Fault::kTransfer, 30, 5 * kSecond, 30 * kSecond);
  sometimes(Fault::kMembership, 40, 1 * kSecond, 15 * kSecond);
  sometimes(Fault::kIsolate, 50, 3 * kSecond, 20 * kSecond);
  sometimes(Fault::kFlaky, 40, 5 * kSecond, 30 * kSecond);
  sometimes(Fault::kReadError, 20, 5 * kSecond, 40 * kSecond);
  sometimes(Fault::kSlowDisk, 20, 5 * kSecond, 30 * kSecond);
  sometimes(Fault::kShortRead, 20, 5 * kSecond, 40 * kSecond);
  sometimes(Fault::kSessionLimits, 30, 1 * kSecond, 15 * kSecond);
  sometimes(Fault::kWiped, 30, 3 * kSecond, 30 * kSecond);
  sometimes(Fault::kRights, 25, 200 * kMillisecond, 2 * kSecond);
  sometimes(Fault::kBadTable, 20, 5 * kSecond, 30 * kSecond);
  sometimes(Fault::kBackup, 20, 1, 1);
  sometimes(Fault::kHeal, 50, 1, 1);
  sometimes(Fault::kLostMajority, 15, 1, 1);
  sometimes(Fault::kMishap, 12, limits.is_bad_day ? 3 : 1, 3);
  sometimes(Fault::kIllness, 20, 1, 1);
  sometimes(Fault::kFilling, 6, 2, 2);
}

void ChooseClients(Rng* rng, Plan* plan) {
  plan->readers = rng->Below(3);
  plan->clients = rng->Between(1, 6) + plan->readers;
  plan->keys = rng->Between(1, 5);
  plan->value_bytes = rng->Percent(30) ? rng->Between(2000, 20000) : rng->Between(16, 200);
  plan->watchers = rng->Below(4);
  plan->lease_holders = rng->Below(4);
  plan->has_lists = rng->Percent(40);
}

// Tiny limits make flushes, WAL switches, merges and snapshots frequent.
void ChooseLimits(Rng* rng, Plan* plan) {
  NodeOptions& node = plan->node;
  node.page_bytes = rng->Percent(25) ? 512 : 4096;
  node.lazy_output = rng->Percent(30);
  if (rng->Percent(60)) plan->mebibyte = 1 << 10;
  node.raft.election_ticks = static_cast<uint32_t>(rng->Between(5, 12));
  if (rng->Percent(40)) {
    node.raft.append_entries_max = rng->Between(1, 5);
    node.raft.inflight_messages_max = static_cast<uint32_t>(rng->Between(1, 4));
    node.raft.cache_bytes_max = rng->Below(2000);
    node.raft.apply_bytes_max = rng->Between(100, 5000);
  }
  // The product's megabyte is more than a run writes.
  constexpr std::array<uint64_t, 4> kFills{0, 4096, 30'000, 200'000};
  node.wal_fill_bytes = kFills[rng->Below(kFills.size())];
  // The product sets both; the core can do without.
  node.raft.defer_commit = node.raft.store_idle_commit = rng->Percent(50);
  node.watch = ChooseWatchOptions(rng);
  if (rng->Percent(20))
    plan->apply_ns_per_byte = rng->Between(1, 20'000'000 / (plan->value_bytes + 500));
  if (!plan->has_lists) return;
  node.scans = ChooseScanLimits(rng, plan->value_bytes);
  node.counts = ChooseCountLimits(rng);
  // With equally tiny limits, the index of live keys splits, joins and forgets its leaves.
  node.live = {node.counts->memory_bytes, node.counts->span_keys + 1};
  // A batch of more than a few changes is written in slices.
  node.slices = {.first_slice_bytes = 4 * (store::kVersionBytes + plan->value_bytes),
                 .slice_bytes = 1,
                 .block_bytes = 100,
                 .table_bytes = 400};
}

// Tiny limits make a few clients compete: their requests wait, overtake each other and are refused.
void ChooseShares(Rng* rng, NodeOptions* node) {
  node->clients = rng->Between(1, 3);
  node->requests.requests_max = rng->Between(3, 12);
  server::WriteWindowLimits& window = node->requests.window;
  window.cost_min = window.cost_first = window.cost_of_write;
  window.cost_max = window.cost_of_write * rng->Between(1, 3);
  node->scans.reserve_places = rng->Below(2);
  node->scans.reserve_bytes = rng->Below(4) * node->scans.slice_bytes;
}

// All times are short, so that each job runs several times.
void ChooseJobs(Rng* rng, Plan* plan) {
  server::ServerOptions& flags = plan->flags;
  plan->job_slowness = rng->Between(3, 12);
  if (rng->Percent(75)) flags.replay_entries_max = rng->Between(5, 150);
  if (rng->Percent(85)) flags.snapshot_catchup_entries = rng->Percent(60) ? rng->Below(5) : 100;
  if (rng->Percent(40)) flags.corrupt_check_time_s = rng->Between(1, 10);
  if (rng->Percent(20)) flags.auto_compaction.period_ms = rng->Between(2000, 10'000);
  flags.backup.lag_ms = rng->Between(1500, 4000);
  flags.backup.full_every_ms = rng->Between(3000, 15'000);
  flags.backup.retention_ms = rng->Between(4000, 12'000);
  // Operators leave this on between upgrades. It makes members confirm a read before they publish.
  flags.holds_upgrades = plan->seed % 3 == 0;
  plan->start.restore.backup_lag_ms = static_cast<int64_t>(flags.backup.lag_ms);
}

void ShrinkSizes(Plan* plan) {
  const uint64_t mebibyte = plan->mebibyte;
  store::EngineOptions& engine = plan->node.engine;
  engine.block_cache_bytes = 64 << 20;  // no evictions: they depend on ids that RocksDB draws
  engine.kv_memtable_bytes = engine.log_memtable_bytes = plan->flags.memtable_bytes = 64 * mebibyte;
  engine.wal_bytes_max = 128 * mebibyte;
  engine.has_merge_planner = true;
  plan->flags.free_space_reserve_bytes = 0;
  if (plan->of(Fault::kFilling) == 0) return;
  engine.reserve_bytes = plan->flags.free_space_reserve_bytes = 64 * mebibyte;
  engine.log_merge_floor_bytes = mebibyte;
  engine.manifest_bytes_max = 16 * mebibyte;
  plan->flags.replay_bytes_max = 48 * mebibyte;
  plan->flags.snapshot_catchup_bytes = 128 * mebibyte;
}

}  // namespace

std::string_view FaultName(Fault fault) { return kNames[static_cast<size_t>(fault)]; }

std::optional<Fault> ParseFault(std::string_view name) {
  const auto it = std::find(kNames.begin(), kNames.end(), name);
  if (it == kNames.end()) return std::nullopt;
  return static_cast<Fault>(it - kNames.begin());
}

bool Plan::HasOnly(Fault fault) const {
  auto others = faults;
  others[static_cast<size_t>(fault)] = others[static_cast<size_t>(Fault::kHeal)] = 0;
  return is_preset && of(fault) > 0 && std::ranges::max(others) == 0;
}

Plan MakePlan(uint64_t seed, const PlanLimits& limits) {
  Rng rng(seed);
  Plan plan{.seed = seed, .is_preset = limits.has_preset()};
  NodeOptions& node = plan.node;
  ChooseFaults(&rng, limits, &plan);
  const uint64_t size = rng.Below(10);
  const bool needs_three = plan.of(Fault::kMembership) + plan.of(Fault::kIllness) > 0;
  plan.nodes = size == 0 && !needs_three ? 1 : size < (plan.is_preset ? 8 : 7) ? 3 : 5;
  plan.mebibyte = 16 << 10;
  ChooseJobs(&rng, &plan);
  if (plan.is_preset) {
    plan.steps = plan.clients = 0;
    // A preset that runs alone brings its own clients.
    if (!plan.HasOnly(Fault::kMishap) && !plan.HasOnly(Fault::kIllness) &&
        !plan.HasOnly(Fault::kFilling))
      ChooseClients(&rng, &plan);
    node.raft.defer_commit = node.raft.store_idle_commit = true;
    node.raft.cache_bytes_max = 2000;  // the checks after each input go through the cache
  } else {
    ChooseClients(&rng, &plan);
    ChooseLimits(&rng, &plan);
  }
  if (limits.has_sick_members) node.request_timeout_us = 7 * kSecond;
  if (plan.of(Fault::kMishap) > 0) {
    plan.think_us = 300 * kMillisecond;  // such runs are long
    node.request_timeout_us = 1500 * kMillisecond;
    if (rng.Percent(25)) plan.start.state = start::InitialState::kAuto;
    plan.start.restore.if_empty = rng.Percent(25);
  }
  if (limits.has_sites) {
    plan.has_sites = true;
    plan.nodes = 6;
  }
  if (limits.has_old_copies) {
    plan.has_old_copies = true;
    plan.start.restore.if_empty = rng.Percent(40);
    if (rng.Percent(15)) plan.nodes = 1;
  }
  if (plan.of(Fault::kFilling) > 0) plan.mebibyte = 16 << 10;
  if (plan.HasOnly(Fault::kFilling)) {
    plan.nodes = 3;
    plan.flags = {};
    plan.job_slowness = 1;
    // `counts` also turns on `slices`, so that a large delete is ingested as tables, not flushed.
    if (rng.Percent(50)) node.counts.emplace();
  }
  if (plan.of(Fault::kFilling) + plan.of(Fault::kMishap) + plan.of(Fault::kIllness) > 0) {
    // These write so much that tiny slices would make thousands of tables.
    node.slices = {.first_slice_bytes = 16 * plan.mebibyte,
                   .slice_bytes = 4 * plan.mebibyte,
                   .table_bytes = 32 * plan.mebibyte};
  }
  ShrinkSizes(&plan);
  node.replica.tick = std::chrono::milliseconds(100);
  node.lease.election_timeout = node.raft.election_ticks * node.replica.tick;
  node.lease.request_timeout = std::chrono::milliseconds(node.request_timeout_us / 1000);

  // These come last, so that the rest of the plan stays as it is.
  if (!plan.is_preset && rng.Percent(20)) ChooseShares(&rng, &node);
  plan.has_limits = !plan.is_preset && rng.Percent(40);
  if (plan.has_limits) node.memory_bytes = 128 << 20;
  if (rng.Percent(50)) node.watch.step_changes_max = rng.Between(1, 50);
  if (rng.Percent(20)) node.watch.waiting_bytes_max = rng.Below(2000);
  for (const Fault fault : limits.without) plan.faults[static_cast<size_t>(fault)] = 0;
  plan.start.heals = plan.of(Fault::kHeal) > 0;
  plan.has_backup = plan.of(Fault::kBackup) + plan.of(Fault::kMishap) > 0;
  node.replica.awaits_backup = plan.has_backup;
  if (plan.has_backup) plan.start.backup_place = "backup";
  if (limits.steps) plan.steps = *limits.steps;
  if (limits.clients) plan.clients = std::min(plan.clients, *limits.clients);
  if (plan.clients > 0) plan.readers = std::min(plan.readers, plan.clients - 1);
  return plan;
}

std::string ToString(const Plan& plan) {
  std::string text = fmt::format(
      "nodes={} clients={} readers={} watchers={} leases={} lists={} limits={} keys={} value={} "
      "page={} "
      "fill={} "
      "tail={} steps={} faults:",
      plan.nodes, plan.clients, plan.readers, plan.watchers, plan.lease_holders, plan.has_lists,
      plan.has_limits, plan.keys, plan.value_bytes, plan.node.page_bytes, plan.node.wal_fill_bytes,
      plan.flags.snapshot_catchup_entries, plan.steps);
  for (size_t i = 0; i < kFaultKinds; ++i) {
    if (plan.faults[i] > 0) text += " " + std::string(kNames[i]);
  }
  return text;
}

}  // namespace raftkv::sim
