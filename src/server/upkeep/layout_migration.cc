#include "server/upkeep/layout_migration.h"

#include "common/log.h"

namespace raftkv::server {

void LayoutMigration::Step() {
  const bool has_more = hooks_.has_values_to_move();
  const bool lacks_space = has_more && !hooks_.has_plenty_of_space();
  const uint64_t moved = hooks_.moved_bytes();
  if (moved > freed_bytes_ && !std::exchange(is_moving_, true)) {
    LogInfo("migrating to format 2, which keeps large values apart from their keys");
  }
  if (lacks_space && !lacks_space_ && is_moving_) {
    LogWarning("the migration to format 2 waits until more of the disk is free");
  }
  lacks_space_ = lacks_space;
  if (has_more && !lacks_space) {
    hooks_.move(kStepBytes);
    return;
  }
  if (std::exchange(freed_bytes_, moved) != moved) hooks_.free_old_copies();
  if (!has_more && std::exchange(is_moving_, false)) {
    LogInfo("the migration to format 2 has ended, moved_bytes={}", moved);
  }
}

}  // namespace raftkv::server
