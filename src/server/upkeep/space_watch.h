// Watches the free disk space, and raises and lowers this member's NOSPACE alarm.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

#include "common/status.h"

namespace raftkv::server {

enum class DiskSpace {
  kPlenty,
  kLow,   // less than twice the reserve is free
  kFull,  // less than the reserve is free, or the alarm is still raised
};

// Holds the functions that SpaceWatch uses. All must be set.
struct SpaceWatchHooks {
  std::function<StatusOr<uint64_t>()> free_bytes;
  std::function<bool()> alarm_is_raised;         // by this member
  std::function<void(bool raise)> change_alarm;  // is repeated until it has taken effect
};

// One thread calls Step. The other functions are thread-safe, and say what the last step saw.
class SpaceWatch {
 public:
  using Clock = std::chrono::steady_clock;

  // With a `reserve_bytes` of 0 the alarm is never raised. Calls `hooks.free_bytes` once.
  SpaceWatch(uint64_t reserve_bytes, SpaceWatchHooks hooks);

  void Step(Clock::time_point now);

  DiskSpace level() const { return level_; }
  uint64_t free_bytes() const { return free_bytes_; }
  // Returns how many more bytes may be written before the alarm is raised.
  uint64_t room_bytes() const;

 private:
  const uint64_t reserve_bytes_;
  const SpaceWatchHooks hooks_;
  Clock::time_point quiet_until_;  // no alarm is proposed, and no error logged, before then
  bool has_lowered_ = false;       // the last proposal was to lower the alarm
  std::atomic<DiskSpace> level_{DiskSpace::kPlenty};
  std::atomic<uint64_t> free_bytes_{0};
};

// Returns the bytes that this user may still write to the file system that contains `path`.
StatusOr<uint64_t> FreeBytes(const std::string& path);

}  // namespace raftkv::server
