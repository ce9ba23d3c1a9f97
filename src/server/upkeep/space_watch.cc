#include "server/upkeep/space_watch.h"

#include <sys/statvfs.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "common/log.h"
#include "server/upkeep/upkeep_plan.h"

namespace raftkv::server {

StatusOr<uint64_t> FreeBytes(const std::string& path) {
  struct statvfs info{};
  if (statvfs(path.c_str(), &info) != 0) return SystemError("see the free space of " + path);
  return static_cast<uint64_t>(info.f_bavail) * info.f_frsize;
}

SpaceWatch::SpaceWatch(uint64_t reserve_bytes, SpaceWatchHooks hooks)
    : reserve_bytes_(reserve_bytes), hooks_(std::move(hooks)) {
  if (const StatusOr<uint64_t> free = hooks_.free_bytes(); free.ok()) free_bytes_ = *free;
}

uint64_t SpaceWatch::room_bytes() const {
  const uint64_t free = free_bytes_;
  return free - std::min(free, reserve_bytes_);
}

void SpaceWatch::Step(Clock::time_point now) {
  constexpr auto kRepeatAfter = std::chrono::seconds(1);
  const StatusOr<uint64_t> free = hooks_.free_bytes();
  if (!free.ok()) {
    if (now < quiet_until_) return;
    quiet_until_ = now + kRepeatAfter;
    LogError("{}", free.status().message());
    return;
  }
  free_bytes_ = *free;
  if (reserve_bytes_ == 0) return;
  const bool is_raised = hooks_.alarm_is_raised();
  if (is_raised || *free < reserve_bytes_) {
    level_ = DiskSpace::kFull;
  } else {
    level_ = *free / 2 < reserve_bytes_ ? DiskSpace::kLow : DiskSpace::kPlenty;
  }
  const std::optional<bool> change = SpaceAlarmChange(is_raised, *free, reserve_bytes_);
  if (!change) return;
  // An alarm that was just lowered is raised at once, since puts can fill the disk in a second.
  if (now < quiet_until_ && !(*change && has_lowered_)) return;
  has_lowered_ = !*change;
  quiet_until_ = now + kRepeatAfter;
  LogWarning("{} the NOSPACE alarm free_bytes={} reserve_bytes={}",
             *change ? "raising" : "lowering", *free, reserve_bytes_);
  hooks_.change_alarm(*change);
}

}  // namespace raftkv::server
