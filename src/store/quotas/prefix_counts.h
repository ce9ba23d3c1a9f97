// Counts the live keys and their bytes under each prefix that has a quota.
//
// The counts are not stored. The apply thread adds up the changes under a prefix from the moment that it
// learns of it. One pass, usually on another thread, reads what was there at some later revision, which
// tells what the changes started from. Complete counts decide what replicas store (quota_applier.h).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/machine/mutex.h"
#include "common/status.h"
#include "store/mvcc/mvcc_view.h"
#include "store/mvcc/prefix_set.h"

namespace raftkv::store {

// Thread-safe.
class PrefixCounts {
 public:
  struct Count {
    KeysAndBytes use;  // until the count is complete, there is at least this much
    bool is_complete = false;
  };
  // Describes the one read that a prefix needs.
  struct Pass {
    std::string prefix;
    int64_t revision = 0;
    uint64_t id = 0;
    KeysAndBytes changes;  // up to `revision`
  };

  // Counts under `prefixes`, which must be ascending, from `revision` on. Keeps the counts that it has
  // of them if the store still `has_same_keys`. Apply thread only.
  void Track(std::vector<std::string> prefixes, int64_t revision, bool has_same_keys);
  // Returns what collects the changes of a batch, or nothing without prefixes. Apply thread only.
  std::optional<PrefixChanges> BeginBatch() const {
    return tracked_ ? std::optional(PrefixChanges(tracked_)) : std::nullopt;
  }
  // Adds a batch that was written, and has brought the store to `revision`. Apply thread only.
  void Follow(const PrefixChanges& batch, int64_t revision);

  Count Of(std::string_view prefix) const;

  // Returns the prefixes whose counts are not complete.
  std::vector<std::string> Uncounted() const;
  // Returns the mutex to hold during a pass over `prefix`, or null if it needs none.
  std::shared_ptr<std::mutex> TurnToCount(std::string_view prefix) const;
  // Returns the pass that `prefix` needs, if it needs one.
  std::optional<Pass> BeginPass(std::string_view prefix) const;
  // Reads the keys of a pass. `view` must have been made after the pass began, and must not be
  // compacted beyond its revision. Hold TurnToCount meanwhile.
  Status RunPass(const Pass& pass, MvccView* view);

 private:
  struct Tally {
    uint64_t id = 0;  // tells it from an earlier one of the same prefix
    KeysAndBytes start;
    KeysAndBytes changes;
    bool is_complete = false;
    std::shared_ptr<std::mutex> turn = std::make_shared<std::mutex>();
  };

  // Returns false if the count is no longer wanted.
  bool Note(const Pass& pass, KeysAndBytes found, bool is_complete);

  std::shared_ptr<const PrefixSet> tracked_;  // null: none; used by the apply thread only

  mutable Mutex mutex_;
  std::map<std::string, Tally, std::less<>> tallies_ RAFTKV_GUARDED_BY(mutex_);
  int64_t revision_ RAFTKV_GUARDED_BY(mutex_) = 0;
  uint64_t last_id_ RAFTKV_GUARDED_BY(mutex_) = 0;
};

}  // namespace raftkv::store
