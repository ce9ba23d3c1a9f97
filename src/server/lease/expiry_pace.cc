#include "server/lease/expiry_pace.h"

#include <algorithm>

namespace raftkv::server {
namespace {

using std::chrono::duration_cast;
using std::chrono::microseconds;

constexpr auto kShort = microseconds(2000);
constexpr auto kLong = microseconds(5000);
// A refusal has a reason that takes a moment to go away, such as an election.
constexpr auto kRetryAfter = std::chrono::milliseconds(100);
// What a lease costs at least. When other writes take all of the thread's time, what these commands
// add can't be seen.
constexpr auto kLeaseMin = microseconds(5);
// The thread rests from leases for this many times as long as it worked on them.
constexpr int kRests = 3;

}  // namespace

void ExpiryPace::OnBegin(Time now, Duration busy) {
  const auto idle = duration_cast<Duration>(now - ended_);
  if (ended_ != Time() && idle > Duration::zero()) {
    const double load =
        static_cast<double>((busy - busy_at_end_).count()) / static_cast<double>(idle.count());
    other_load_ = std::clamp(load, 0.0, 1.0);
  }
  began_ = now;
  busy_at_begin_ = busy;
}

void ExpiryPace::OnApplied(size_t leases, Time now, Duration busy) {
  const auto took = duration_cast<Duration>(now - began_);
  const auto others = Duration(static_cast<Duration::rep>(other_load_ * took.count()));
  const Duration cost =
      std::max<Duration>(busy - busy_at_begin_ - others, kLeaseMin * static_cast<int>(leases));
  if (cost > kLong) {
    size_ = std::max(size_ / 2, kSizeMin);
  } else if (cost < kShort && leases == size_) {
    size_ = std::min(size_ * 2, kSizeMax);
  }
  next_ = now + kRests * cost;
  ended_ = now;
  busy_at_end_ = busy;
}

void ExpiryPace::OnRefused(Time now) { next_ = now + kRetryAfter; }

}  // namespace raftkv::server
