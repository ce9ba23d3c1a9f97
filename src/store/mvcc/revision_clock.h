// Chooses the revision at which a cluster goes on after a restore or a migration.
//
// It must be above every revision that clients have seen, also in clusters that nobody can ask any
// more, such as an earlier restore of the same backup. So it is taken from the wall clock, counted
// faster than a cluster writes. No cluster's revision is then ever ahead of that count, and a
// cluster that begins later begins higher.
#pragma once

#include <chrono>
#include <cstdint>

namespace raftkv::store {

// How far to raise the revision where the clock does not help. This is more than a cluster writes
// between a backup and its end.
inline constexpr int64_t kRevisionBump = 1'000'000'000;

// No revision is raised beyond this, so that later writes can't overflow it.
inline constexpr int64_t kRaisedRevisionMax = INT64_MAX / 2;

// Returns a revision above `revision` for a cluster that begins at `now`.
int64_t RevisionToGoOnAt(int64_t revision, std::chrono::system_clock::time_point now);

// Returns whether a revision is so high that it was taken from the clock, not reached by writes.
bool IsFromClock(int64_t revision);

}  // namespace raftkv::store
