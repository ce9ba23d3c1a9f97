#include "server/lease/expiry_pace.h"

#include <algorithm>

namespace raftkv::server {
namespace {

using std::chrono::microseconds;

constexpr auto kShort = microseconds(1000);
constexpr auto kLong = microseconds(2000);
// A refusal has a reason that takes a moment to go away, such as an election.
constexpr auto kRetryAfter = std::chrono::milliseconds(100);
// The thread rests from leases for this many times as long as it worked on them.
constexpr int kRests = 3;

}  // namespace

void ExpiryPace::OnApplied(size_t leases, Time now, Duration cost) {
  if (cost > kLong) {
    size_ = std::max(size_ / 2, kSizeMin);
  } else if (cost < kShort && leases == size_) {
    size_ = std::min(size_ * 2, kSizeMax);
  }
  next_ = now + kRests * cost;
}

void ExpiryPace::OnRefused(Time now) { next_ = now + kRetryAfter; }

}  // namespace raftkv::server
