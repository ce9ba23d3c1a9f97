#include "server/admission/quiet_writers.h"

#include <algorithm>
#include <utility>

namespace raftkv::server {

void QuietWriters::Age(int64_t halvings) {
  uint64_t total = 0;
  uint64_t writers = 0;
  for (uint64_t& used : costs_) {
    used >>= std::min<int64_t>(halvings, 63);
    total += used;
    writers += used > 0 ? 1 : 0;
  }
  average_ = total / std::max<uint64_t>(writers, 1);
}

void QuietWriters::OnWrite(Holder holder, uint64_t cost, Time now) {
  constexpr auto kHalfLife = std::chrono::milliseconds(250);
  // Another client is expected again for so long. A connection may only look quiet because it has
  // just begun, so it is expected for less.
  constexpr auto kClientExpected = std::chrono::seconds(3);
  constexpr auto kConnectionExpected = std::chrono::seconds(1);
  if (now - aged_ >= kHalfLife) {
    const int64_t halvings = (now - aged_) / kHalfLife;
    Age(halvings);
    aged_ = now;
    // A load that has just begun may have a quiet writer beside it, which can't be told yet.
    if (halvings >= 4) {
      around_until_ = std::max(around_until_, now + 2 * kHalfLife);
      last_client_ = holder.client;
    }
  }
  uint64_t& used = costs_[holder.connection % costs_.size()];
  used += cost;
  if (std::exchange(last_client_, holder.client) != holder.client) {
    around_until_ = now + kClientExpected;
  } else if (4 * used < average_) {
    around_until_ = std::max(around_until_, now + kConnectionExpected);
  }
}

}  // namespace raftkv::server
