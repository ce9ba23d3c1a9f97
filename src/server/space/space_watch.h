// Watches the disk's free bytes and inodes and the size of the data, and raises and lowers this member's
// NOSPACE alarm.
//
// A write takes space in the WAL at once, and up to twice as much again when the log and the applied
// state are flushed. Half of the reserve is for those flushes. If they need more, the rest already
// counts as used.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>

#include "common/files/inodes.h"
#include "common/status.h"
#include "server/view/local_member.h"

namespace raftkv::server {

enum class DiskSpace {
  kPlenty,
  kLow,   // less than twice the reserve is free
  kFull,  // less than the reserve is free, or the alarm is still raised
};

// All functions are thread-safe. The accessors say what the last step saw.
class SpaceWatch {
 public:
  using Clock = std::chrono::steady_clock;

  // The arguments are --free-space-reserve-bytes and --quota-backend-bytes. Each is off at 0.
  // Inodes are counted in `real_directory`, which a simulated member lacks.
  SpaceWatch(uint64_t reserve_bytes, LocalMember* member, int64_t quota_bytes = 0,
             const std::string& real_directory = "");

  void Step(Clock::time_point now);
  // Returns whether so much was applied since the last step that the next one must not wait for its
  // time. Fast writes can use up a small reserve between two regular steps.
  bool IsStepUrgent() const { return member_->bytes_applied() >= urgent_at_bytes_; }

  DiskSpace level() const { return level_; }
  uint64_t free_bytes() const { return free_bytes_; }
  std::optional<Inodes> inodes() const;
  uint64_t free_bytes_after_flush() const;
  // Returns how many more bytes fit on the disk before the alarm is raised.
  uint64_t room_bytes() const;
  // Returns the size at which data that now has `state_bytes` would raise the alarm.
  uint64_t SizeLimit(uint64_t state_bytes) const {
    return std::min(state_bytes + room_bytes(), quota_bytes_);
  }
  // Returns whether to flush in small steps, because a larger flush could raise the alarm.
  bool needs_small_flushes() const;
  // Returns how many bytes of writes each of `members` may have in progress. The alarm can't stop
  // those any more, so they must fit on the disk.
  uint64_t WriteBytesLimit(size_t members) const;

 private:
  void CountFreeInodes();

  const uint64_t reserve_bytes_;
  const uint64_t quota_bytes_;  // UINT64_MAX: none
  LocalMember* const member_;
  std::mutex mutex_;               // held during a step
  Clock::time_point quiet_until_;  // no alarm is proposed, and no error logged, before then
  bool has_lowered_ = false;       // the last proposal was to lower the alarm
  const std::string real_directory_;
  std::atomic<uint64_t> free_inodes_{UINT64_MAX};  // the maximum if they are not counted
  std::atomic<uint64_t> reserved_inodes_{0};
  std::atomic<DiskSpace> level_{DiskSpace::kPlenty};
  std::atomic<uint64_t> free_bytes_{0};
  std::atomic<uint64_t> unflushed_bytes_{0};
  std::atomic<uint64_t> quota_room_bytes_{UINT64_MAX};
  std::atomic<uint64_t> urgent_at_bytes_{UINT64_MAX};
};

// Returns whether to raise (true) or lower (false) the NOSPACE alarm, or none to leave it as it is.
// It is lowered only at 1.25 times the reserve, so that it does not flap.
std::optional<bool> SpaceAlarmChange(bool raised, uint64_t free_bytes, uint64_t reserve_bytes);

}  // namespace raftkv::server
