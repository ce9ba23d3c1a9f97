// Sums up what the log holds about leases and permissions when a member starts. With that, the member
// can renew leases while it still replays the log (docs/internals/durability.md).
#pragma once

#include <cstddef>
#include <deque>
#include <string_view>

#include "common/types.h"

namespace raftkv::store {

// Returns whether an encoded command may grant or end a lease, or change its remaining time.
bool IsLeaseCommand(std::string_view command);

class LogSummary {
 public:
  // Bounds the memory. The oldest commands give way, because they are the first to be applied.
  static constexpr size_t kBytesMax = 4 << 20;

  // Call this for every command of the log, in order.
  void Add(LogPosition position, std::string_view command);
  void ForgetLeaseCommandsTo(Index last);

  // Returns all lease commands after unlisted_to().
  const std::deque<Entry>& lease_commands() const { return lease_commands_; }
  Index unlisted_to() const { return unlisted_to_; }
  // Returns the last entry that may change users or roles, or turn authentication on or off.
  Index last_rights_change() const { return last_rights_change_; }

 private:
  void ForgetOldest();

  std::deque<Entry> lease_commands_;
  size_t bytes_ = 0;
  Index unlisted_to_;
  Index last_rights_change_;
};

}  // namespace raftkv::store
