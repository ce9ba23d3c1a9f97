#include "server/upkeep/layout_migration.h"

#include <gtest/gtest.h>

namespace raftkv::server {
namespace {

TEST(LayoutMigration, PausesWhileTheDiskIsLow) {
  constexpr uint64_t kAll = 3 * LayoutMigration::kStepBytes;
  uint64_t moved = 0;
  bool has_space = true;
  LayoutMigration migration(/*reserve_bytes=*/0);
  const auto step = [&] {
    const MigrationFacts facts{.has_values_to_move = moved < kAll,
                               .is_complete = moved == kAll,
                               .moved_bytes = moved,
                               .free_bytes = has_space ? 300u << 20 : 200u << 20};
    if (migration.Step(facts)) moved += LayoutMigration::kStepBytes;
  };
  step();
  has_space = false;
  for (int i = 0; i < 5; ++i) step();
  EXPECT_EQ(moved, LayoutMigration::kStepBytes);
  has_space = true;
  for (int i = 0; i < 5; ++i) step();
  EXPECT_EQ(moved, kAll);
}

}  // namespace
}  // namespace raftkv::server
