// Keeps the number of all live keys, for monitoring.
//
// The number is not stored, and a start must not read all keys. So the warm-up counts them in
// short steps, in key order, and the apply thread adds the changes of the part that is counted. Each
// step reads the newest revision, so a compaction never makes the count begin again.
#pragma once

#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/status.h"
#include "store/mvcc/overlay.h"

namespace raftkv::store {

struct KeyWrites {
  uint64_t puts = 0;
  uint64_t deletes = 0;
  uint64_t created = 0;  // the puts of keys that did not exist

  void Add(const KeyVersion& version) {
    ++(version.tombstone ? deletes : puts);
    if (version.version == 1) ++created;
  }
};

// Belongs to one column family. Thread-safe.
class KeyTotal {
 public:
  struct Stretch {
    int64_t keys = 0;
    std::optional<std::string> next;  // the first key that was not counted, if there is one
  };
  // Counts the keys of one stretch at revision `at`.
  using Count = std::function<StatusOr<Stretch>(int64_t at)>;

  // `revision` is the store's. At revision 1 nothing was ever written.
  explicit KeyTotal(int64_t revision) : revision_(revision) {
    if (revision > 1) counted_.next.emplace();
  }

  // Takes note of a batch that was written, and has brought the store to `revision`. If it `has_gaps`,
  // its versions don't tell which keys are new. Returns what it wrote.
  KeyWrites Follow(const Overlay& batch, int64_t revision, bool has_gaps);
  // Does the same for a batch whose keys are no longer in memory. An unfinished count begins again.
  KeyWrites Follow(const KeyWrites& writes, int64_t revision, bool has_gaps);

  // Calls `count` for a stretch from `begin` on, and returns where the stretch ends. Its keys are added
  // only if `begin` is the first key that is not counted. One thread at a time.
  StatusOr<std::optional<std::string>> Step(std::string_view begin, const Count& count);
  std::optional<std::string> first_uncounted() const;

  // Returns nothing until all keys are counted.
  std::optional<int64_t> Get() const;

 private:
  bool IsCounted(std::string_view key) const { return !counted_.next || key < *counted_.next; }

  mutable std::mutex mutex_;
  int64_t revision_;
  Stretch counted_;
  // While a step runs: the keys beyond `counted_` that were created (+1) or deleted (-1) since it began.
  std::optional<std::vector<std::pair<std::string, int>>> journal_;
};

}  // namespace raftkv::store
