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
    "wiped",       "rights",    "bad-table",  "backup",     "heal",       "lost-majority"};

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
  limits.turns = rng->Between(1, 2);
  limits.slice_keys = rng->Between(1, 5);
  limits.slice_bytes = rng->Between(200, 600);
  limits.short_slices = rng->Between(1, 3);
  limits.short_places = rng->Between(1, 3);
  limits.long_places = rng->Between(1, 3);
  limits.client_places = rng->Between(1, 2);
  limits.waiting_max = rng->Between(2, 8);
  limits.client_waiting_max = rng->Between(1, 4);
  const uint64_t answer_bytes = 2000 + value_bytes;
  limits.shared_bytes = rng->Between(1, answer_bytes);
  limits.bytes_max = rng->Between(answer_bytes, 5 * answer_bytes);
  limits.unsent_bytes_max = rng->Between(1, answer_bytes);
  limits.client_unsent_bytes_max = rng->Between(1, answer_bytes);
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

// Each generator has a number. The kinds of faults skip these two, because another numbering would
// change the run of every seed.
constexpr size_t kWatchNumbers = 25;
constexpr size_t kLeaseNumbers = 26;
constexpr size_t kListNumbers = 1000;  // beyond all kinds of faults

uint64_t GeneratorSeed(const Plan& plan, size_t number) { return plan.seed * 1000003 + number; }

}  // namespace

std::string_view FaultName(Fault fault) { return kNames[static_cast<size_t>(fault)]; }

std::optional<Fault> ParseFault(std::string_view name) {
  const auto it = std::find(kNames.begin(), kNames.end(), name);
  if (it == kNames.end()) return std::nullopt;
  return static_cast<Fault>(it - kNames.begin());
}

Plan MakePlan(uint64_t seed, const PlanLimits& limits) {
  Rng rng(seed);
  Plan plan;
  plan.seed = seed;
  plan.is_bad_day = limits.is_bad_day;
  plan.has_sick_members = limits.has_sick_members;
  plan.has_filling_disks = limits.has_filling_disks;
  const uint64_t size = rng.Below(10);
  plan.nodes = size == 0 ? 1 : size < 7 ? 3 : 5;
  plan.readers = rng.Below(3);
  plan.clients = rng.Between(1, 6) + plan.readers;
  plan.keys = rng.Between(1, 5);
  plan.value_bytes = rng.Percent(30) ? rng.Between(2000, 20000) : rng.Between(16, 200);

  NodeOptions& node = plan.node;
  node.page_bytes = rng.Percent(25) ? 512 : 4096;
  node.lazy_output = rng.Percent(30);
  node.engine.block_cache_bytes = 64 << 20;  // no evictions: they depend on ids that RocksDB draws
  // Tiny limits make flushes, WAL switches and compactions frequent.
  const bool tiny = rng.Percent(60);
  node.engine.kv_memtable_bytes = tiny ? 64 << 10 : 1 << 20;
  node.engine.log_memtable_bytes = tiny ? 64 << 10 : 1 << 20;
  node.engine.wal_bytes_max = tiny ? 128 << 10 : 2 << 20;
  node.raft.election_ticks = static_cast<uint32_t>(rng.Between(5, 12));
  if (rng.Percent(40)) {
    node.raft.append_entries_max = rng.Between(1, 5);
    node.raft.inflight_messages_max = static_cast<uint32_t>(rng.Between(1, 4));
    node.raft.cache_bytes_max = rng.Below(2000);
    node.raft.apply_bytes_max = rng.Between(100, 5000);
  }
  node.log_tail_entries = rng.Percent(50) ? rng.Below(5) : 100;
  plan.flush_every_us = rng.Percent(75) ? rng.Between(2, 100) * kSecond / 10 : 0;
  plan.cuts_log = rng.Percent(75);

  const auto sometimes = [&](Fault fault, uint64_t percent, uint64_t low, uint64_t high) {
    const bool on = rng.Percent(percent);
    const uint64_t amount = rng.Between(low, high);
    if (on && !limits.without.contains(fault)) plan.faults[static_cast<size_t>(fault)] = amount;
    return on;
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
  const bool members_change = sometimes(Fault::kMembership, 40, 1 * kSecond, 15 * kSecond);
  sometimes(Fault::kIsolate, 50, 3 * kSecond, 20 * kSecond);
  sometimes(Fault::kFlaky, 40, 5 * kSecond, 30 * kSecond);
  sometimes(Fault::kReadError, 20, 5 * kSecond, 40 * kSecond);
  sometimes(Fault::kSlowDisk, 20, 5 * kSecond, 30 * kSecond);
  sometimes(Fault::kShortRead, 20, 5 * kSecond, 40 * kSecond);
  // Also where it is left out: the other faults stay as they are.
  if (members_change) {
    plan.spares = 3;
    // A node that a disk takes away could be half of what is left of the members.
    for (const Fault fault : {Fault::kLostTail, Fault::kBitRot}) {
      plan.faults[static_cast<size_t>(fault)] = 0;
    }
  }
  node.replica.tick = std::chrono::milliseconds(plan.tick_us / 1000);
  if (limits.steps) plan.steps = *limits.steps;
  if (limits.clients) plan.clients = std::min(plan.clients, *limits.clients);
  if (plan.readers >= plan.clients) plan.readers = plan.clients - 1;
  // Last, so that plans stayed what they were. The product's megabyte is more than a run writes.
  constexpr std::array<uint64_t, 4> kFills{0, 4096, 30'000, 200'000};
  node.wal_fill_bytes = kFills[rng.Below(kFills.size())];
  sometimes(Fault::kSessionLimits, 30, 1 * kSecond, 15 * kSecond);
  node.raft.defer_commit = rng.Percent(50);  // the product always does; the core can do both
  sometimes(Fault::kWiped, 30, 3 * kSecond, 30 * kSecond);
  if (members_change) plan.faults[static_cast<size_t>(Fault::kWiped)] = 0;
  node.binds_writes = plan.seed % 10 != 0;
  plan.watchers = rng.Below(4);
  node.watch = ChooseWatchOptions(&rng);
  plan.lease_holders = rng.Below(4);
  node.lease.election_timeout = node.raft.election_ticks * node.replica.tick;
  node.lease.request_timeout = std::chrono::milliseconds(node.request_timeout_us / 1000);
  sometimes(Fault::kRights, 25, 200 * kMillisecond, 2 * kSecond);
  sometimes(Fault::kBadTable, 20, 5 * kSecond, 30 * kSecond);
  node.raft.store_idle_commit = node.raft.defer_commit;  // the product sets both
  plan.has_lists = rng.Percent(40);
  if (plan.has_lists) {
    node.scans = ChooseScanLimits(&rng, plan.value_bytes);
    node.counts = ChooseCountLimits(&rng);
    // With equally tiny limits, the index of live keys splits, joins and forgets its leaves.
    node.live = {node.counts->memory_bytes, node.counts->span_keys + 1};
    // A batch of more than a few changes is written in slices.
    node.slices = {.first_slice_bytes = 4 * (store::kVersionBytes + plan.value_bytes),
                   .slice_bytes = 1,
                   .block_bytes = 100,
                   .table_bytes = 400};
  }
  sometimes(Fault::kBackup, 20, 200 * kMillisecond, 2 * kSecond);
  sometimes(Fault::kHeal, 50, 200 * kMillisecond, 2 * kSecond);
  sometimes(Fault::kLostMajority, 25, 1, 1);
  return plan;
}

uint64_t FaultSeed(const Plan& plan, Fault fault) {
  const auto kind = static_cast<size_t>(fault);
  return GeneratorSeed(plan, kind < kWatchNumbers ? kind : kind + 2);
}

uint64_t WatchSeed(const Plan& plan) { return GeneratorSeed(plan, kWatchNumbers); }

uint64_t LeaseSeed(const Plan& plan) { return GeneratorSeed(plan, kLeaseNumbers); }

uint64_t ListSeed(const Plan& plan) { return GeneratorSeed(plan, kListNumbers); }

std::string ToString(const Plan& plan) {
  if (plan.is_bad_day) return "a bad day; --trace tells its story";
  if (plan.has_filling_disks) return "filling disks; --trace shows how full they are";
  if (plan.has_sick_members) return "sick members; --trace lists their illnesses";
  std::string text = fmt::format(
      "nodes={} clients={} readers={} watchers={} leases={} lists={} keys={} value={} page={} "
      "fill={} "
      "tail={} steps={} faults:",
      plan.nodes, plan.clients, plan.readers, plan.watchers, plan.lease_holders, plan.has_lists,
      plan.keys, plan.value_bytes, plan.node.page_bytes, plan.node.wal_fill_bytes,
      plan.node.log_tail_entries, plan.steps);
  for (size_t i = 0; i < kFaultKinds; ++i) {
    if (plan.faults[i] > 0) text += " " + std::string(kNames[i]);
  }
  return text;
}

}  // namespace raftkv::sim
