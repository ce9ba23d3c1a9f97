#include "server/upkeep/layout_migration.h"

#include <gtest/gtest.h>

#include "server/upkeep/reclaim_plan.h"

namespace raftkv::server {
namespace {

TEST(LayoutMigration, PausesWhileTheDiskIsLowAndFreesWhatItHasMoved) {
  constexpr uint64_t kAll = 3 * LayoutMigration::kStepBytes;
  uint64_t moved = 0;
  bool has_space = true;
  int frees = 0;
  LayoutMigration migration(/*reserve_bytes=*/0,
                            {.has_values_to_move = [&] { return moved < kAll; },
                             .is_complete = [&] { return moved == kAll; },
                             .moved_bytes = [&] { return moved; },
                             .free_bytes = [&] { return (has_space ? 300 : 200) << 20; },
                             .move = [&](size_t bytes) { moved += bytes; },
                             .free_old_copies = [&] { ++frees; }});
  migration.Step();
  has_space = false;
  for (int i = 0; i < 5; ++i) migration.Step();
  EXPECT_EQ(moved, LayoutMigration::kStepBytes);
  EXPECT_EQ(frees, 1);
  has_space = true;
  for (int i = 0; i < 5; ++i) migration.Step();
  EXPECT_EQ(moved, kAll);
  EXPECT_EQ(frees, 2);
}

TEST(ScansAreWorthAMerge, ALargerStoreWaitsForMoreScans) {
  EXPECT_FALSE(ScansAreWorthAMerge({.table_bytes = 1000}, 1000));
  EXPECT_TRUE(ScansAreWorthAMerge({.table_bytes = 1000}, 60'000));
  EXPECT_FALSE(ScansAreWorthAMerge({.table_bytes = 1 << 30}, 60'000));
  EXPECT_TRUE(ScansAreWorthAMerge({.table_bytes = 1 << 30}, 200'000'000));
}

}  // namespace
}  // namespace raftkv::server
