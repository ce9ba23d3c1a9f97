// When tables are joined and merged, and how much that writes.
#include "store/merges/tier_plan.h"

#include <numeric>

#include <gtest/gtest.h>

namespace raftkv::store {
namespace {

using Action = TierPlan::Action;

constexpr uint64_t Mib(uint64_t count) { return count << 20; }

TierSizes StoreOf(uint64_t last_bytes) {
  return {.level0 = {},
          .last_bytes = last_bytes,
          .memtable_bytes = Mib(64),
          .spare_bytes = Mib(100'000)};
}

// Overwrites keys until the fifth merge of all tables.
double MergedPerFlushedByte(TierSizes sizes, uint64_t flush_bytes) {
  uint64_t flushed = 0;
  uint64_t merged = 0;
  for (int merges = 0; merges < 5 && sizes.level0.size() <= kTierTablesMax;) {
    const TierPlan plan = PlanTiers(sizes);
    if (plan.action == Action::kWait) {
      sizes.level0.insert(sizes.level0.begin(), flush_bytes);
      flushed += flush_bytes;
    } else if (plan.action == Action::kJoin) {
      const auto first = sizes.level0.begin() + static_cast<ptrdiff_t>(plan.first);
      const auto end = first + static_cast<ptrdiff_t>(plan.count);
      *first = std::reduce(first, end);
      EXPECT_LE(*first, Mib(128));
      merged += *first;
      sizes.level0.erase(first + 1, end);
    } else {
      EXPECT_LT(std::reduce(sizes.level0.begin(), sizes.level0.end()), plan.level0_bytes_max);
      merged += sizes.last_bytes;
      sizes.level0.clear();
      ++merges;
    }
  }
  EXPECT_TRUE(sizes.level0.empty()) << "RocksDB would have taken over";
  return static_cast<double>(merged) / static_cast<double>(flushed);
}

TEST(TierPlanTest, WritesLittleWhateverTheSizeOfFlushes) {
  for (const uint64_t flush_mib : {2, 6, 15, 48, 64}) {
    EXPECT_LT(MergedPerFlushedByte(StoreOf(Mib(1024)), Mib(flush_mib)), 4.5) << flush_mib;
    EXPECT_LT(MergedPerFlushedByte(StoreOf(Mib(3000)), Mib(flush_mib)), 5.5) << flush_mib;
    EXPECT_LT(MergedPerFlushedByte(StoreOf(Mib(8000)), Mib(flush_mib)), 12) << flush_mib;
  }
}

TEST(TierPlanTest, LeavesOtherStoresAndTightDisksToRocksDb) {
  const auto is_planned = [](TierSizes sizes) {
    sizes.middle_bytes = sizes.last_bytes;
    const TierPlan plan = PlanTiers(sizes);
    EXPECT_EQ(plan.level0_bytes_max > 0, plan.action == Action::kMergeAll);
    return plan.level0_bytes_max > 0;
  };
  EXPECT_FALSE(is_planned(StoreOf(Mib(1000))));
  EXPECT_FALSE(is_planned(StoreOf(Mib(9000))));
  TierSizes sizes = StoreOf(Mib(3000));
  sizes.spare_bytes = Mib(11'000);
  EXPECT_FALSE(is_planned(sizes));
  sizes.spare_bytes = Mib(12'000);
  EXPECT_TRUE(is_planned(sizes));
  sizes.blob_bytes = sizes.last_bytes;
  EXPECT_FALSE(is_planned(sizes));
}

TEST(TierPlanTest, TheLongMergeNeverBeginsWithSoManyTablesThatWritesWouldStall) {
  TierSizes sizes = StoreOf(Mib(3000));
  sizes.level0.assign(25, Mib(60));
  EXPECT_EQ(PlanTiers(sizes).action, Action::kJoin);
  sizes.level0.assign(25, Mib(70));
  EXPECT_EQ(PlanTiers(sizes).action, Action::kWait);
}

TEST(TierPlanTest, AJoinForReadsSparesTheNewestTableAndOneThatWouldHardlyGrow) {
  const auto joined = [](std::vector<uint64_t> level0, uint64_t spare_mib = 100'000) {
    TierSizes sizes = StoreOf(0);
    sizes.level0 = std::move(level0);
    sizes.spare_bytes = Mib(spare_mib);
    const TierPlan plan = PlanJoinForReads(sizes);
    return std::pair<int, int>(plan.first, plan.count);
  };
  EXPECT_EQ(joined(std::vector(10, Mib(5))), std::pair(1, 9));
  EXPECT_EQ(joined({Mib(5), Mib(5), Mib(5), Mib(5), Mib(100)}), std::pair(1, 3));
  EXPECT_EQ(joined(std::vector(10, Mib(30))), std::pair(1, 4));
  EXPECT_EQ(joined(std::vector(3, Mib(5))).second, 0);
  EXPECT_EQ(joined(std::vector(10, uint64_t{5000})).second, 0);
  EXPECT_EQ(joined(std::vector(10, Mib(5)), /*spare_mib=*/1000).second, 0);
}

}  // namespace
}  // namespace raftkv::store
