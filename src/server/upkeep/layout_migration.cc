#include "server/upkeep/layout_migration.h"

#include <algorithm>
#include <utility>

#include "common/events/events.h"
#include "common/log.h"

namespace raftkv::server {

bool LayoutMigration::Step(const MigrationFacts& facts) {
  // What is moved waits in memtables at first, so the disk must have room for those.
  constexpr uint64_t kFreeBytesMin = 256 << 20;
  const bool has_more = facts.has_values_to_move;
  const uint64_t moved = facts.moved_bytes;
  if (moved > std::exchange(moved_bytes_, moved) && !std::exchange(is_moving_, true)) {
    LogEvent(EventKind::kStorage, LogLevel::kInfo,
             "migrating to format 2, which keeps large values apart from their keys");
  }
  // Looking for values takes no space, and a store that was never of format 1 has none to move.
  const uint64_t needed = std::max(2 * reserve_bytes_, kFreeBytesMin);
  const bool lacks_space = has_more && is_moving_ && facts.free_bytes < needed;
  if (!std::exchange(lacks_space_, lacks_space) && lacks_space) {
    LogWarning("the migration to format 2 waits until {} MiB of the disk are free", needed >> 20);
  }
  if (!has_more && std::exchange(is_moving_, false) && facts.is_complete) {
    LogEvent(EventKind::kStorage, LogLevel::kInfo,
             "the migration to format 2 has ended, moved_bytes={}", moved);
  }
  return has_more && !lacks_space;
}

}  // namespace raftkv::server
