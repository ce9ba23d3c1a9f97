// Decides how the tables of a large applied state are merged while the disk has plenty of room.
//
// RocksDB rewrites the level below level 0 after every twenty flushes, and the last level for every
// tenth or fifth of its size. Merging in tiers writes half as much: new tables are joined within
// level 0, and merged with the last level all at once when they have reached 2/5 of its size. But
// that merge needs room for a second copy of the tables.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace raftkv::store {

struct TierSizes {
  std::vector<uint64_t> level0;  // the bytes of each table, newest first
  uint64_t middle_bytes = 0;     // of the levels between level 0 and the last one
  uint64_t last_bytes = 0;
  uint64_t blob_bytes = 0;
  uint64_t memtable_bytes = 0;  // the limit of one memtable
  uint64_t spare_bytes = 0;     // free on the disk beyond the reserve
};

struct TierPlan {
  enum class Action : uint8_t { kWait, kJoin, kMergeAll };

  // How large RocksDB must let level 0 grow. 0: merging is left to RocksDB.
  uint64_t level0_bytes_max = 0;
  Action action = Action::kWait;
  // For kJoin: neighbours in TierSizes::level0.
  size_t first = 0;
  size_t count = 0;
};

// Tables are joined when level 0 has this many. With 18, joins write half as much again in a store of
// 3 GB; with more, each read asks more filters.
inline constexpr size_t kTierTablesMax = 22;
// RocksDB takes over at this many.
inline constexpr int kTierLevel0Trigger = kTierTablesMax + 2;

TierPlan PlanTiers(const TierSizes& sizes);
// Plans only a join, from `level0` and `memtable_bytes`. For the tables that come during kMergeAll.
TierPlan PlanJoin(const TierSizes& sizes);
// Plans a join that only speeds up reads, in a store of any size. Many tables in level 0 save writes
// under load, but every seek must search them all.
TierPlan PlanJoinForReads(const TierSizes& sizes);

}  // namespace raftkv::store
