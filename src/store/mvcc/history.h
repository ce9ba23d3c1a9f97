// Reads past changes for watches that are behind.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string_view>
#include <vector>

#include <rocksdb/db.h>
#include <rocksdb/snapshot.h>

#include "common/status.h"
#include "store/engine/engine.h"
#include "store/mvcc/changes.h"
#include "store/mvcc/key_counts.h"

namespace raftkv::store {

class VersionsAhead;

// Says what a reader needs to know about a key's change.
enum class Wanted : uint8_t { kNothing, kChange, kChangeAndReplaced };

struct HistoryRequest {
  int64_t from = 0;       // the first revision
  uint32_t from_sub = 0;  // the first change within it; see Changes::next_sub
  // Says what is wanted of a key. Called for each key that changed, on the reading thread.
  std::function<Wanted(std::string_view key)> wanted;
  // The read ends at the end of the revision that reaches one of these limits.
  size_t entries_max = 10'000;  // changes looked at
  size_t bytes_max = 1 << 20;   // memory for the changes wanted
  // If set, it ends as soon as a limit is reached, even within a revision.
  bool may_split_revision = false;
  bool may_use_held = false;  // it may read compacted revisions that HeldHistory still has
  // Speeds up a series of reads, one at a time. May be null.
  std::shared_ptr<VersionsAhead> ahead = nullptr;
};

// Keeps history readable across compactions for watches that have yet to read it. A compaction that
// overtakes them leaves a view of what it will remove. Thread-safe.
class HeldHistory {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // Shows the revisions `first` to `last`. Keep it only for one read.
  struct View {
    FamilyHandle kv;
    std::shared_ptr<rocksdb::ManagedSnapshot> snapshot;
    int64_t first = 0;
    int64_t last = 0;
    Time taken;
  };

  // Says that watches need only the revisions after `served`. Drops the views that show none of
  // those, and views that have kept their disk space for too long.
  void KeepAfter(int64_t served, Time now);
  // Returns the lowest revision that a view keeps on the disk, or INT64_MAX.
  int64_t oldest() const;
  // Drops all views.
  void Release();
  // Call it before a compaction is published. `first` is the former compact revision.
  void BeforeCompaction(rocksdb::DB* db, const FamilyHandle& kv, int64_t first, int64_t last);
  // Returns the oldest view that shows `revision`.
  std::optional<View> Find(int64_t revision) const;

 private:
  mutable std::mutex mutex_;
  int64_t served_ = INT64_MAX;
  Time now_;
  std::vector<View> views_;
};

// Reads the changes of revisions from `request.from` up to `to` at most; Changes::last says how far
// it came. `to` must be readable, and `from` not compacted, in what `snapshot` shows.
StatusOr<std::shared_ptr<const Changes>> ReadHistory(rocksdb::DB* db, const FamilyHandle& kv,
                                                     const rocksdb::Snapshot* snapshot,
                                                     const HistoryRequest& request, int64_t to);

// Reads which keys were created and deleted in the revisions (after, to], oldest first. The caller
// must check afterwards that `after` is not compacted. Counts each change as work of `view`.
StatusOr<std::vector<CountChange>> ReadCountChanges(rocksdb::DB* db, const FamilyHandle& kv,
                                                    int64_t after, int64_t to, MvccView* view);

// Reads one version of a key. Returns nothing if it does not exist (any more). The version's views
// point into `bytes` and `key`. With options that read only memory, a version that is not there
// gives kUnavailable. A good guess at the size of the value saves a search.
StatusOr<std::optional<KeyVersion>> ReadVersion(rocksdb::DB* db,
                                                const rocksdb::ReadOptions& options,
                                                const FamilyHandle& kv, std::string_view key,
                                                Revision revision, rocksdb::PinnableSlice* bytes,
                                                size_t likely_bytes = 0);

}  // namespace raftkv::store
