#include "server/space/space_watch.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/events/events.h"
#include "common/log.h"

namespace raftkv::server {
namespace {

uint64_t Excess(uint64_t bytes, uint64_t limit) { return bytes - std::min(bytes, limit); }

}  // namespace

std::optional<bool> SpaceAlarmChange(bool raised, uint64_t free_bytes, uint64_t reserve_bytes) {
  if (!raised && free_bytes < reserve_bytes) return true;
  if (raised && free_bytes >= reserve_bytes + reserve_bytes / 4) return false;
  return std::nullopt;
}

SpaceWatch::SpaceWatch(uint64_t reserve_bytes, LocalMember* member)
    : reserve_bytes_(reserve_bytes), member_(member) {
  if (const StatusOr<uint64_t> free = member_->FreeBytes(); free.ok()) free_bytes_ = *free;
}

uint64_t SpaceWatch::room_bytes() const { return Excess(free_bytes_, reserve_bytes_); }

uint64_t SpaceWatch::free_bytes_after_flush() const {
  return Excess(free_bytes_, unflushed_bytes_);
}

// A running flush is counted twice: as a file, and as a memtable. Writes also go on meanwhile.
bool SpaceWatch::needs_small_flushes() const {
  return level_ != DiskSpace::kPlenty ||
         (reserve_bytes_ > 0 && room_bytes() < 4 * unflushed_bytes_);
}

uint64_t SpaceWatch::WriteBytesLimit(size_t members) const {
  constexpr uint64_t kCopies = 4;  // in the WAL, the log's table, its merge, and the applied state
  constexpr uint64_t kLimitMin = 1 << 20;  // deletes must go on
  if (reserve_bytes_ == 0) return UINT64_MAX;
  // The alarm waits in the log behind other writes. Don't replace those meanwhile.
  if (level_ == DiskSpace::kFull) return kLimitMin;
  return std::max(free_bytes_after_flush() / kCopies / std::max<size_t>(members, 1), kLimitMin);
}

void SpaceWatch::Step(Clock::time_point now) {
  constexpr auto kRepeatAfter = std::chrono::seconds(1);
  constexpr uint64_t kUrgentBytesMin = 256 << 10;
  const std::lock_guard lock(mutex_);
  // In this order, a write or a flush that ends meanwhile is counted twice instead of not at all.
  const uint64_t applied = member_->bytes_applied();
  const uint64_t unflushed = member_->UnflushedBytes();
  const StatusOr<uint64_t> free = member_->FreeBytes();
  if (!free.ok()) {
    urgent_at_bytes_ = UINT64_MAX;
    if (now < quiet_until_) return;
    quiet_until_ = now + kRepeatAfter;
    LogError("{}", free.status().message());
    return;
  }
  free_bytes_ = *free;
  unflushed_bytes_ = unflushed;
  if (reserve_bytes_ == 0) return;
  const uint64_t usable = Excess(*free, Excess(unflushed, reserve_bytes_ / 2));
  // An eighth of the room still fits when it is written three times.
  urgent_at_bytes_ = applied + std::max(Excess(usable, reserve_bytes_) / 8, kUrgentBytesMin);
  const bool is_raised = member_->has_space_alarm();
  if (is_raised || usable < reserve_bytes_) {
    level_ = DiskSpace::kFull;
  } else {
    level_ = *free / 2 < reserve_bytes_ ? DiskSpace::kLow : DiskSpace::kPlenty;
  }
  const std::optional<bool> change = SpaceAlarmChange(is_raised, usable, reserve_bytes_);
  if (!change) return;
  // An alarm that was just lowered is raised at once, since puts can fill the disk in a second.
  if (now < quiet_until_ && !(*change && has_lowered_)) return;
  has_lowered_ = !*change;
  quiet_until_ = now + kRepeatAfter;
  LogEvent(EventKind::kAlarm, LogLevel::kWarning,
           "{} the NOSPACE alarm free_bytes={} reserve_bytes={} unflushed_bytes={}",
           *change ? "raising" : "lowering", *free, reserve_bytes_, unflushed);
  member_->ProposeAlarm(member_->id(), etcdserverpb::NOSPACE, *change);
}

}  // namespace raftkv::server
