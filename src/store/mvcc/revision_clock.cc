#include "store/mvcc/revision_clock.h"

#include <algorithm>

namespace raftkv::store {
namespace {

// With this start and this rate, revisions have 14 digits at most until 2056. That is as many as
// Lua prints, and so as APISIX can send back. JavaScript's limit of 2^53 is centuries away.
constexpr std::chrono::sys_days kRevisionEpoch{std::chrono::year{2025} / 1 / 1};
using RevisionTicks = std::chrono::duration<int64_t, std::ratio<1, 100'000>>;

constexpr int64_t kLowestFromClock = 1'000'000'000'000;

}  // namespace

int64_t RevisionToGoOnAt(int64_t revision, std::chrono::system_clock::time_point now) {
  const auto age = std::max(now - kRevisionEpoch, std::chrono::system_clock::duration::zero());
  const int64_t by_clock = std::chrono::duration_cast<RevisionTicks>(age).count();
  if (by_clock > revision) return by_clock;
  // The clock is behind, or somebody chose a very high revision. Adding the time still puts a later
  // cluster higher. It is added at a lower rate, so that repeated restores don't use up the digits.
  return revision + kRevisionBump +
         std::chrono::duration_cast<std::chrono::milliseconds>(age).count();
}

bool IsFromClock(int64_t revision) { return revision >= kLowestFromClock; }

}  // namespace raftkv::store
