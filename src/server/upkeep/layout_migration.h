// Paces the migration from format 1 (store/mvcc/value_mover.h), so that it neither crowds out clients
// nor fills the disk.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>

namespace raftkv::server {

// All must be set.
struct LayoutMigrationHooks {
  std::function<bool()> has_values_to_move;
  std::function<bool()> is_complete;
  std::function<uint64_t()> moved_bytes;  // since the start
  std::function<uint64_t()> free_bytes;
  std::function<void(size_t bytes)> move;  // does not wait
};

// Not thread-safe.
class LayoutMigration {
 public:
  // With ten steps a second, this makes 30 MiB/s.
  static constexpr size_t kStepBytes = 3 << 20;

  // `reserve_bytes` is as --free-space-reserve-bytes.
  LayoutMigration(uint64_t reserve_bytes, LayoutMigrationHooks hooks)
      : reserve_bytes_(reserve_bytes), hooks_(std::move(hooks)) {}

  void Step();

 private:
  const uint64_t reserve_bytes_;
  const LayoutMigrationHooks hooks_;
  uint64_t moved_bytes_ = 0;  // at the last step
  bool is_moving_ = false;
  bool lacks_space_ = false;
};

}  // namespace raftkv::server
