#include "store/merges/tier_plan.h"

#include <algorithm>
#include <limits>
#include <numeric>

namespace raftkv::store {
namespace {

// Sizes are counted in units of a memtable, as RocksDB's levels are, but of at most this.
constexpr uint64_t kTierUnitBytesMax = 64 << 20;
// In a smaller store, RocksDB's own merges write no more.
constexpr uint64_t kLastLevelUnitsMin = 16;
// In a larger one, level 0 can't hold enough to be worth a merge of everything.
constexpr uint64_t kLastLevelUnitsMax = 128;
// A joined table's filter must fit the cache, and a nearly full disk must have room to copy the table.
constexpr uint64_t kJoinedUnitsMax = 2;
// Must stay free even during a merge of everything. With less, merge_planner.h makes merges small.
constexpr uint64_t kTierSpareBytesMin = uint64_t{5} << 30;

uint64_t TierUnit(const TierSizes& sizes) {
  return std::clamp<uint64_t>(sizes.memtable_bytes, 1, kTierUnitBytesMax);
}

}  // namespace

// Chooses the neighbours that cost the fewest bytes for the flushes that they make room for. Room
// for n more tables lasts for about n * n / 2 flushes, because those are joined in turn.
TierPlan PlanJoin(const TierSizes& sizes) {
  const std::vector<uint64_t>& tables = sizes.level0;
  TierPlan plan;
  if (tables.size() < kTierTablesMax) return plan;
  double least = std::numeric_limits<double>::infinity();
  for (size_t first = 0; first < tables.size(); ++first) {
    uint64_t bytes = tables[first];
    for (size_t freed = 1; first + freed < tables.size(); ++freed) {
      bytes += tables[first + freed];
      const double cost = static_cast<double>(bytes) / static_cast<double>(freed * freed);
      if (bytes > kJoinedUnitsMax * TierUnit(sizes) || cost > least) continue;
      least = cost;
      plan = {.action = TierPlan::Action::kJoin, .first = first, .count = freed + 1};
    }
  }
  return plan;
}

// Takes the longest run of neighbours. Each table must grow by a third, so that no byte is copied often.
TierPlan PlanJoinForReads(const TierSizes& sizes) {
  constexpr size_t kTablesMin = 3;
  const std::vector<uint64_t>& tables = sizes.level0;
  TierPlan plan;
  if (sizes.spare_bytes < kTierSpareBytesMin) return plan;
  // If the newest table is damaged, a salvage goes back to the state before it, and replays the log. In
  // a tiny store, the log may reach back over all tables.
  const uint64_t bytes_min = TierUnit(sizes) / 16;
  for (size_t first = 1; first < tables.size(); ++first) {
    uint64_t bytes = 0;
    uint64_t largest = 0;
    for (size_t count = 1; first + count <= tables.size(); ++count) {
      bytes += tables[first + count - 1];
      largest = std::max(largest, tables[first + count - 1]);
      if (bytes > kJoinedUnitsMax * TierUnit(sizes)) break;
      if (count >= kTablesMin && count > plan.count && bytes >= bytes_min &&
          3 * bytes >= 4 * largest)
        plan = {.action = TierPlan::Action::kJoin, .first = first, .count = count};
    }
  }
  return plan;
}

TierPlan PlanTiers(const TierSizes& sizes) {
  const uint64_t unit = TierUnit(sizes);
  const uint64_t last_units = sizes.last_bytes / unit;
  const uint64_t new_bytes =
      std::reduce(sizes.level0.begin(), sizes.level0.end(), sizes.middle_bytes);
  if (last_units < kLastLevelUnitsMin || last_units > kLastLevelUnitsMax) return {};
  if (sizes.spare_bytes < kTierSpareBytesMin + sizes.last_bytes + new_bytes) return {};
  // Garbage in blob files shows only when tables are merged, so that must not be put off.
  if (sizes.blob_bytes >= sizes.last_bytes) return {};

  TierPlan plan = PlanJoin(sizes);
  // Nearly twice what is needed, because RocksDB takes tables with many deletions to be larger than they are.
  plan.level0_bytes_max = last_units * unit / 4 * 3;
  // RocksDB delays writes at twice kTierLevel0Trigger, and counts those that are being merged. So the long merge
  // must leave room for the ones that come meanwhile.
  if (plan.action == TierPlan::Action::kJoin || sizes.level0.size() > kTierTablesMax) return plan;
  if (new_bytes >= sizes.last_bytes / 5 * 2 || sizes.level0.size() == kTierTablesMax) {
    plan.action = TierPlan::Action::kMergeAll;
  }
  return plan;
}

}  // namespace raftkv::store
