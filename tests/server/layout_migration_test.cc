#include "server/upkeep/layout_migration.h"

#include <gtest/gtest.h>

namespace raftkv::server {
namespace {

TEST(LayoutMigration, PausesWhileTheDiskIsLow) {
  constexpr uint64_t kAll = 3 * LayoutMigration::kStepBytes;
  uint64_t moved = 0;
  bool has_space = true;
  LayoutMigration migration(/*reserve_bytes=*/0,
                            {.has_values_to_move = [&] { return moved < kAll; },
                             .is_complete = [&] { return moved == kAll; },
                             .moved_bytes = [&] { return moved; },
                             .free_bytes = [&] { return (has_space ? 300 : 200) << 20; },
                             .move = [&](size_t bytes) { moved += bytes; }});
  migration.Step();
  has_space = false;
  for (int i = 0; i < 5; ++i) migration.Step();
  EXPECT_EQ(moved, LayoutMigration::kStepBytes);
  has_space = true;
  for (int i = 0; i < 5; ++i) migration.Step();
  EXPECT_EQ(moved, kAll);
}

}  // namespace
}  // namespace raftkv::server
