// Names the limits at which a member refuses clients for lack of room, and counts those refusals.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <string_view>

#include "common/status.h"

namespace raftkv {

enum class Limit : uint8_t {
  kWriteMemory,
  kRequestMemory,
  kBufferMemory,
  kClientMemory,
  kLeaseMemory,
  kUserMemory,
  kKeyMemory,
  kWatchMemory,
  kResponseMemory,
  kConnections,
  kRequests,
  kLog,
  kScans,
  kWatches,
  kSessions,
  kLogins,
  kSurveys,
  kMaintenance,
  kHttpRequests,
  kHttpStreams,
  kRate,
  kQuota,
  kSpace,
};
inline constexpr size_t kLimits = static_cast<size_t>(Limit::kSpace) + 1;

// Describes a limit for the log, the metrics and `raftkvctl doctor`.
struct LimitText {
  std::string_view name;
  std::string_view what;
  std::string_view advice;
};
const LimitText& TextOf(Limit limit);

// Thread-safe. It has no clock: server/activity/refusal_log.h tells the operator.
class Refusals {
 public:
  // `holder` is the client that holds the most of the limit (Holder::client), or 0 if that is not known.
  void Note(Limit limit, uint64_t holder);
  // Does the same, and returns etcd's "too many requests".
  Status Refuse(Limit limit, uint64_t holder);

  uint64_t count(Limit limit) const { return Of(limit).count.load(std::memory_order_relaxed); }
  // Returns the holder that was noted last since the previous call, or 0.
  uint64_t TakeHolder(Limit limit) { return Of(limit).holder.exchange(0); }

 private:
  struct Record {
    std::atomic<uint64_t> count{0};
    std::atomic<uint64_t> holder{0};
  };
  Record& Of(Limit limit) const { return records_[static_cast<size_t>(limit)]; }

  mutable std::array<Record, kLimits> records_;
};

}  // namespace raftkv
