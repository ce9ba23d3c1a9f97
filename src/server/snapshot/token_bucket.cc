#include "server/snapshot/token_bucket.h"

#include <algorithm>
#include <cmath>

namespace raftkv::server {

std::chrono::nanoseconds TokenBucket::Take(uint64_t amount, Time now) {
  if (per_second_ == 0) return std::chrono::nanoseconds(0);
  // What was not used in the past is gone, but for the burst. The upper bound prevents an overflow.
  constexpr std::chrono::years kDebtMax{100};
  paid_until_ = std::clamp<Time>(paid_until_, now - burst_, now + kDebtMax) + TimeFor(amount);
  return Debt(now);
}

std::chrono::nanoseconds TokenBucket::Debt(Time now) const {
  return std::max<std::chrono::nanoseconds>(paid_until_ - now, std::chrono::nanoseconds(0));
}

void TokenBucket::GiveBack(uint64_t amount) {
  if (per_second_ > 0) paid_until_ -= TimeFor(amount);
}

std::chrono::nanoseconds TokenBucket::TimeFor(uint64_t amount) const {
  const double seconds = static_cast<double>(amount) / static_cast<double>(per_second_);
  return std::chrono::nanoseconds(std::llround(std::min(seconds, 1e9) * 1e9));
}

}  // namespace raftkv::server
