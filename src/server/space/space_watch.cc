#include "server/space/space_watch.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/events/events.h"
#include "common/files/spare_inodes.h"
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

SpaceWatch::SpaceWatch(uint64_t reserve_bytes, LocalMember* member, int64_t quota_bytes,
                       const std::string& real_directory)
    : reserve_bytes_(reserve_bytes),
      quota_bytes_(quota_bytes > 0 ? static_cast<uint64_t>(quota_bytes) : UINT64_MAX),
      member_(member),
      real_directory_(real_directory) {
  if (const StatusOr<uint64_t> free = member_->FreeBytes(); free.ok()) free_bytes_ = *free;
  CountFreeInodes();
}

void SpaceWatch::CountFreeInodes() {
  const std::optional<Inodes> counted =
      real_directory_.empty() ? std::nullopt : BalanceSpareInodes(real_directory_);
  if (counted) reserved_inodes_ = counted->reserve;
  free_inodes_ = counted ? counted->free : UINT64_MAX;
}

std::optional<Inodes> SpaceWatch::inodes() const {
  const Inodes seen{free_inodes_, reserved_inodes_};
  return seen.free == UINT64_MAX ? std::nullopt : std::optional(seen);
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
  uint64_t room = quota_room_bytes_;
  if (reserve_bytes_ > 0) room = std::min(room, free_bytes_after_flush() / kCopies);
  // The alarm waits in the log behind other writes. Don't replace those meanwhile.
  if (level_ == DiskSpace::kFull) return kLimitMin;
  return room == UINT64_MAX ? room : std::max(room / std::max<size_t>(members, 1), kLimitMin);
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
  CountFreeInodes();
  const bool has_quota = quota_bytes_ != UINT64_MAX;
  if (reserve_bytes_ == 0 && !has_quota) return;

  const uint64_t state_bytes = has_quota ? member_->StateBytes() : 0;
  if (has_quota) quota_room_bytes_ = Excess(quota_bytes_, state_bytes);
  const uint64_t usable = Excess(*free, Excess(unflushed, reserve_bytes_ / 2));
  // An eighth of the room still fits when it is written three times.
  const uint64_t room = std::min<uint64_t>(Excess(usable, reserve_bytes_), quota_room_bytes_);
  urgent_at_bytes_ = applied + std::max(room / 8, kUrgentBytesMin);

  const bool is_raised = member_->has_space_alarm();
  std::optional<bool> change = SpaceAlarmChange(is_raised, usable, reserve_bytes_);
  // The quota and the inodes have a margin too, so that the alarm does not flap.
  const bool lacks_inodes =
      reserve_bytes_ > 0 &&
      free_inodes_ < reserved_inodes_ + (is_raised ? reserved_inodes_ / 4 : 0);
  if (lacks_inodes || state_bytes > quota_bytes_ - (is_raised ? quota_bytes_ / 10 : 0))
    change = is_raised ? std::nullopt : std::optional(true);
  if (is_raised || change == true) {
    level_ = DiskSpace::kFull;
  } else {
    level_ = *free / 2 < reserve_bytes_ ? DiskSpace::kLow : DiskSpace::kPlenty;
  }
  if (!change) return;
  // An alarm that was just lowered is raised at once, since puts can fill the disk in a second.
  if (now < quiet_until_ && !(*change && has_lowered_)) return;
  has_lowered_ = !*change;
  quiet_until_ = now + kRepeatAfter;
  LogEvent(EventKind::kAlarm, LogLevel::kWarning,
           "{} the NOSPACE alarm free_bytes={} reserve_bytes={} unflushed_bytes={}{}{}",
           *change ? "raising" : "lowering", *free, reserve_bytes_, unflushed,
           has_quota ? fmt::format(" db_bytes={} quota_backend_bytes={}", state_bytes, quota_bytes_)
                     : "",
           lacks_inodes ? fmt::format(" free_inodes={} reserved_inodes={}", free_inodes_.load(),
                                      reserved_inodes_.load())
                        : "");
  member_->ProposeAlarm(member_->id(), etcdserverpb::NOSPACE, *change);
}

}  // namespace raftkv::server
