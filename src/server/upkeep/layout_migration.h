// Paces the migration from format 1 (store/mvcc/value_mover.h), so that it neither crowds out clients
// nor fills the disk.
#pragma once

#include <cstddef>
#include <cstdint>

namespace raftkv::server {

struct MigrationFacts {
  bool has_values_to_move = false;
  bool is_complete = false;
  uint64_t moved_bytes = 0;  // since the start
  uint64_t free_bytes = 0;
};

// Not thread-safe.
class LayoutMigration {
 public:
  // With ten steps a second, this makes 30 MiB/s.
  static constexpr size_t kStepBytes = 3 << 20;

  // `reserve_bytes` is as --free-space-reserve-bytes.
  explicit LayoutMigration(uint64_t reserve_bytes) : reserve_bytes_(reserve_bytes) {}

  // Returns whether to move another kStepBytes.
  bool Step(const MigrationFacts& facts);

 private:
  const uint64_t reserve_bytes_;
  uint64_t moved_bytes_ = 0;  // at the last step
  bool is_moving_ = false;
  bool lacks_space_ = false;
};

}  // namespace raftkv::server
