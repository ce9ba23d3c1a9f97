#include "server/lease/expiry_pace.h"

#include <algorithm>

namespace raftkv::server {
namespace {

using std::chrono::microseconds;

constexpr auto kShort = microseconds(1000);
constexpr auto kLong = microseconds(2000);
// Each command has a cost of its own, so one has fewer leases only if it would take very long.
constexpr size_t kSizeUsualMin = 16;
constexpr auto kVeryLong = microseconds(20'000);
constexpr size_t kSizeMax = 512;
// A refusal has a reason that takes a moment to go away, such as an election.
constexpr auto kRetryAfter = std::chrono::milliseconds(100);
// The thread rests from leases for this many times as long as it worked on them.
constexpr int kRests = 3;
constexpr auto kNewcomersRestMax = std::chrono::milliseconds(100);

}  // namespace

void ExpiryPace::OnApplied(size_t leases, Time now, Duration cost) {
  if (size_ < kSizeUsualMin) {
    // One cheap command after a long one may only have been another client's.
    if (leases == size_ && !was_long_) size_ = std::min(size_ * 4, kSizeUsualMin);
  } else if (cost > kLong) {
    size_ = std::max(size_ / 2, kSizeUsualMin);
  } else if (cost < kShort && leases == size_) {
    size_ = std::min(size_ * 2, kSizeMax);
  }
  if (cost > kLong) {
    const auto affordable = static_cast<size_t>(kVeryLong * static_cast<int64_t>(leases) / cost);
    size_ = std::clamp<size_t>(affordable, 1, size_);
  }
  was_long_ = cost > kVeryLong;
  // The thread has also rested while the command was being committed.
  const Time rested = proposed_ + (1 + kRests) * cost;
  // Commands of newcomers don't prolong a rest, or the other leases might never end.
  if (proposed_ >= rested_) rested_ = rested;
  next_for_newcomers_ = std::min(rested, now + kNewcomersRestMax);
}

void ExpiryPace::OnRefused(Time now) { next_for_newcomers_ = now + kRetryAfter; }

}  // namespace raftkv::server
