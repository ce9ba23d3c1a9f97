// Reads versions at a revision, from the index of live keys, from RocksDB and, on the apply thread,
// also from the current batch.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <rocksdb/db.h>
#include <rocksdb/iterator.h>
#include <rocksdb/snapshot.h>

#include "common/status.h"
#include "store/engine/engine.h"
#include "store/live/live_index.h"
#include "store/live/live_walk.h"
#include "store/mvcc/overlay.h"
#include "store/records/mvcc.h"

namespace raftkv::store {

class SlicedVersions;

// Holds the user keys of a request, from etcd's (key, range_end) pair.
struct KeyRange {
  std::string_view key;
  std::string_view end;
  bool single = false;     // only `key`
  bool unbounded = false;  // from `key` on

  static KeyRange Of(std::string_view key, std::string_view range_end);
};

// Says how much the scans of one read have done so far.
struct ScanWork {
  size_t keys = 0;   // looked at, whether they are live or not, and removed records passed
  size_t bytes = 0;  // of the values that were read
  size_t kept = 0;   // memory that the answer holds
};
// Is called after each key of a scan. If it returns false, the read fails with kCancelled.
using MayGoOn = std::function<bool(const ScanWork&)>;
inline Status ErrReadCancelled() { return {Code::kCancelled, "raftkv: the read was cancelled"}; }

// Says which values a scan's visitor needs: all, those for which it calls LoadValue, or none.
enum class Values { kLoad, kSome, kSkip };

// Reads from one consistent state. Not thread-safe. What a view sees of RocksDB is fixed when the
// view is made, except for ForApply. It holds the column family, which stays readable even if it is
// replaced meanwhile.
class MvccView {
 public:
  // Makes a view for reads of single keys only. The iterator may use the prefix bloom filters.
  static MvccView ForKey(rocksdb::DB* db, FamilyHandle kv, bool caches_blocks = true);
  // Makes a view like ForKey, which reads only what is in memory (see missed()).
  static MvccView ForKeyInMemory(rocksdb::DB* db, FamilyHandle kv);
  // Makes a view for any reads. With `live`, the view reads only revisions that were published
  // before it was made.
  static MvccView ForAll(rocksdb::DB* db, FamilyHandle kv, LiveIndex* live = nullptr);
  // Makes a view like ForAll, which reads no values and does not fill the block cache.
  static MvccView ForWarmUp(rocksdb::DB* db, FamilyHandle kv, LiveIndex* live);
  // Makes a view for one pass over everything. The view reads ahead, and does not fill the block
  // cache.
  static MvccView ForBulk(rocksdb::DB* db, FamilyHandle kv, size_t readahead_bytes);
  // Makes a view for any reads on the apply thread, which also see the versions in `overlay`.
  // `live` belongs to the state below the overlay. Iterators are made when first needed; they all
  // see the same state, as nobody else writes.
  static MvccView ForApply(rocksdb::DB* db, FamilyHandle kv, const Overlay* overlay,
                           LiveIndex* live);

  // Makes such a view also see `sliced`, which is older than the overlay and newer than RocksDB.
  void Include(const SlicedVersions* sliced);
  // From now on, scans add nothing to the block cache and the index. This is for a large range that
  // is about to be deleted. Don't call it during a scan.
  void StopCaching();

  // Finds the newest version of `key` at or below revision `at`. `found` is empty if there is no
  // such version or it is a tombstone. `found` stays valid until the next read from this view.
  // Returns kCorruption for a damaged record (mvcc.h).
  Status Get(std::string_view key, int64_t at, std::optional<KeyVersion>* found);

  // Finds a version as Get does, but `found` may lack the value.
  Status GetWithoutValue(std::string_view key, int64_t at, std::optional<KeyVersion>* found);

  // Returns, for a view made by ForKeyInMemory, whether the last Get failed because it would have
  // had to wait for the disk, or to step over many removed versions. The result of that Get then
  // says nothing about the key.
  bool missed() const { return missed_; }

  using Visitor = VersionVisitor;
  // Calls `visit` for every key in `range`, in key order, with its newest version at or below `at`.
  // Skips a key if that version is a tombstone. Stops when `visit` returns false. A version is
  // valid during the call; `visit` must not read from this view, except by LoadValue.
  Status Scan(const KeyRange& range, int64_t at, Values values, const Visitor& visit);

  // Works like Scan, but visits all stored versions up to `at` with tombstones, each key's newest first.
  // It loads no value that is kept apart. `range` must not be a single key.
  Status ScanVersions(const KeyRange& range, int64_t at, const Visitor& visit);

  // Counts the keys of `range` that need no scan. Returns the key from which on they do, if any.
  StatusOr<std::optional<std::string>> CountKnown(const KeyRange& range, int64_t at,
                                                  int64_t* count);

  // Reads the value of a version that Scan has found, if it lacks it. The value stays valid
  // until the next read from this view.
  Status LoadValue(KeyVersion* version);

  // Lets `may_go_on` end the scans of this view. It must outlive them; null or empty: nothing does.
  void Supervise(const MayGoOn* may_go_on) { may_go_on_ = may_go_on; }
  // Counts keys, and the bytes of their values. Returns kCancelled if the read is to end.
  Status AddWork(size_t bytes, size_t keys = 1);
  // Sets ScanWork::kept.
  void SetKept(size_t bytes) { work_.kept = bytes; }

 private:
  class Cursor;

  MvccView(rocksdb::DB* db, FamilyHandle kv, const Overlay* overlay = nullptr,
           LiveIndex* live = nullptr)
      : db_(db), kv_(std::move(kv)), overlay_(overlay), live_(live) {}

  // How many removed records in a row an iterator passes before it gives up.
  static constexpr size_t kRemovedRunMax = 256;

  rocksdb::ReadOptions ScanOptions() const;
  rocksdb::Iterator* PointIterator();
  rocksdb::Iterator* ScanIterator();
  rocksdb::Iterator* ValueIterator();
  bool IsCacheFull() const;
  void BoundScans(std::string end);
  StatusOr<bool> SeekValue(KeyVersion* version);
  Status GetValue(KeyVersion* version);
  Status Find(std::string_view key, int64_t at, Values values, std::optional<KeyVersion>* found);
  Status FindStored(std::string_view key, int64_t at, Values values,
                    std::optional<KeyVersion>* found);
  Status FindOnDisk(std::string_view key, int64_t at, std::optional<KeyVersion>* found);
  Status ScanKeys(const KeyRange& range, int64_t at, Values values, const Visitor& visit);
  Status ScanMerged(const KeyRange& range, int64_t at, Values values, const Visitor& visit);
  Status ScanBelowOverlay(const KeyRange& range, int64_t at, Values values, const Visitor& visit);

  rocksdb::DB* db_;
  FamilyHandle kv_;         // declared before the iterators, which must be destroyed first
  const Overlay* overlay_;  // null: none
  LiveIndex* live_;         // null: none
  const SlicedVersions* sliced_ = nullptr;
  // Makes all iterators see the same state; null if there is only one, or nobody else writes.
  std::unique_ptr<rocksdb::ManagedSnapshot> snapshot_;
  size_t readahead_bytes_ = 0;  // 0: as RocksDB chooses
  bool caches_blocks_ = true;
  bool fills_index_ = true;
  bool has_scanned_ = false;
  int64_t scanned_at_ = 0;  // the revision of the scan that is under way; 0: none is
  bool is_large_ = false;
  bool fills_cache_ = true;  // with a scan's values that are kept apart, or with a get's blocks
  bool in_memory_ = false;
  bool missed_ = false;
  const MayGoOn* may_go_on_ = nullptr;
  ScanWork work_;
  // How many stubs the scan has come to since a value was loaded; more than 1 after a seek.
  size_t stubs_passed_ = 0;
  // Holds the key to which iterate_upper_bound points. It is on the heap, so that moving the view
  // leaves it in place, and is declared before the iterators that use it.
  struct Bound {
    std::string bytes;
    rocksdb::Slice slice;
  };
  std::unique_ptr<Bound> bound_;
  std::unique_ptr<rocksdb::Iterator> point_;
  std::unique_ptr<rocksdb::Iterator> scan_;
  std::unique_ptr<rocksdb::Iterator> values_;
  std::string target_;  // scratch
  std::string
      sought_;  // on the apply thread: the target of the seek from which `point_` has not moved
  std::string value_;  // the last one that did not come from an iterator
};

}  // namespace raftkv::store
