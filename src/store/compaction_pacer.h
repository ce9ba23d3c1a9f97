// Decides when the apply thread removes old versions, and how many.
//
// All members compact at the same moment. At full speed, that would slow down every write for as long as
// it lasts. So while clients write, a compaction takes short steps, and pauses between them.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

namespace raftkv::store {

// Not thread-safe.
class CompactionPacer {
 public:
  using Time = std::chrono::steady_clock::time_point;

  explicit CompactionPacer(size_t versions_max) : versions_max_(versions_max) {}

  // Takes the number of keys that were put or deleted since the start.
  void OnWrites(uint64_t total, Time now) {
    if (total != writes_) busy_until_ = now + kBusyFor;
    owed_ = std::min<uint64_t>(owed_ + kVersionsPerWrite * (total - writes_), versions_max_);
    writes_ = total;
  }

  // Lets it go at full speed until the next write.
  void Hurry() { busy_until_ = Time(); }

  // A step is due sooner if the writes would otherwise outrun the compaction.
  Time next_step() const {
    return owed_ >= short_step() ? Time() : std::min(paused_until_, busy_until_);
  }
  size_t StepVersions(Time now) const {
    return now < busy_until_ ? std::max(owed_, short_step()) : versions_max_;
  }
  // Takes the number of revisions that the step has passed. With long keys, a step ends early, and
  // the rest is still owed.
  void OnStep(Time begin, Time end, size_t revisions) {
    paused_until_ = end + kPauseFactor * (end - begin);
    owed_ -= std::min(owed_, revisions);
  }

 private:
  static constexpr std::chrono::milliseconds kBusyFor{20};
  static constexpr int kPauseFactor = 7;
  static constexpr size_t kVersionsPerWrite = 2;

  size_t short_step() const { return (versions_max_ + 3) / 4; }

  const size_t versions_max_;
  uint64_t writes_ = 0;
  size_t owed_ = 0;  // versions to remove, to keep ahead of the writes
  Time busy_until_;
  Time paused_until_;
};

}  // namespace raftkv::store
