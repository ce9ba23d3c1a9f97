// Reads versions at a revision, from RocksDB and, on the apply thread, also from the current batch.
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
#include "store/mvcc/newest_versions.h"
#include "store/mvcc/overlay.h"
#include "store/records/mvcc.h"

namespace raftkv::store {

class KeyCounts;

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

// Records the deleted data that the scans of a view had to pass, so that later scans can avoid it.
struct ScanFindings {
  // Records that a compaction has removed, but RocksDB has not dropped yet. Counts only long runs.
  uint64_t removed_records = 0;
  bool has_large_inline_value = false;
  // Ranges [first, second) with many records, but no live key at the revision `empty_at`. They are
  // in ascending order and don't overlap.
  std::vector<std::pair<std::string, std::string>> empty_ranges;
  int64_t empty_at = 0;
};

// Says whether a scan reads the values that are kept apart.
enum class Values { kLoad, kSkip };

// Reads from one consistent state. Not thread-safe. What a view sees of RocksDB is fixed when the
// view is made, except for ForApply. It holds the column family, which stays readable even if it is
// replaced meanwhile.
class MvccView {
 public:
  // Makes a view for reads of single keys only. The iterator may use the prefix bloom filters.
  static MvccView ForKey(rocksdb::DB* db, FamilyHandle kv);
  // Makes a view like ForKey, which reads only what is in memory (see missed()).
  static MvccView ForKeyInMemory(rocksdb::DB* db, FamilyHandle kv);
  // Makes a view for any reads. Its scans jump over the ranges that `counts` knows to be empty.
  static MvccView ForAll(rocksdb::DB* db, FamilyHandle kv, const KeyCounts* counts = nullptr);
  // Makes a view for one pass over everything. The view reads ahead, and does not fill the block
  // cache.
  static MvccView ForBulk(rocksdb::DB* db, FamilyHandle kv);
  // Makes a view for any reads on the apply thread, which also see the versions in `overlay`.
  // `newest` belongs to the state below the overlay. Iterators are made when first needed; they all
  // see the same state, as nobody else writes.
  static MvccView ForApply(rocksdb::DB* db, FamilyHandle kv, const Overlay* overlay,
                           const NewestVersions* newest);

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

  // Receives a version from Scan, and returns whether to go on.
  using Visitor = std::function<bool(const KeyVersion&)>;
  // Calls `visit` for every key in `range`, in key order, with its newest version at or below `at`.
  // Skips a key if that version is a tombstone. Stops when `visit` returns false. A version is
  // valid during the call; `visit` must not read from this view, except by LoadValue.
  Status Scan(const KeyRange& range, int64_t at, Values values, const Visitor& visit);

  // Reads the value of a version that Scan has found, if it is kept apart. The value stays valid
  // until the next read from this view.
  Status LoadValue(KeyVersion* version);

  const ScanFindings& findings() const { return findings_; }

  // Lets `may_go_on` end the scans of this view. It must outlive them; null or empty: nothing does.
  void Supervise(const MayGoOn* may_go_on) { may_go_on_ = may_go_on; }
  // Counts keys, and the bytes of their values. Returns kCancelled if the read is to end.
  Status AddWork(size_t bytes, size_t keys = 1);
  // Sets ScanWork::kept.
  void SetKept(size_t bytes) { work_.kept = bytes; }

 private:
  class Cursor;

  MvccView(rocksdb::DB* db, FamilyHandle kv, const Overlay* overlay = nullptr,
           const NewestVersions* newest = nullptr)
      : db_(db), kv_(std::move(kv)), overlay_(overlay), newest_(newest) {}

  // How many removed records in a row an iterator passes before it gives up.
  static constexpr size_t kRemovedRunMax = 256;

  rocksdb::ReadOptions ScanOptions() const;
  rocksdb::Iterator* PointIterator();
  rocksdb::Iterator* ScanIterator();
  rocksdb::Iterator* ValueIterator();
  bool IsCacheFull() const;
  void BoundScans(std::string end);
  Status Find(std::string_view key, int64_t at, std::optional<KeyVersion>* found);
  Status ScanKeys(const KeyRange& range, int64_t at, const Visitor& visit);
  Status ScanMerged(const KeyRange& range, int64_t at, const Visitor& visit);

  rocksdb::DB* db_;
  FamilyHandle kv_;               // declared before the iterators, which must be destroyed first
  const Overlay* overlay_;        // null: none
  const NewestVersions* newest_;  // null: none
  const KeyCounts* counts_ = nullptr;
  // Makes all iterators see the same state; null if there is only one, or nobody else writes.
  std::unique_ptr<rocksdb::ManagedSnapshot> snapshot_;
  bool bulk_ = false;
  bool is_large_ = false;
  bool fills_cache_ = true;  // with values that are kept apart
  bool in_memory_ = false;
  bool missed_ = false;
  const MayGoOn* may_go_on_ = nullptr;
  ScanWork work_;
  ScanFindings findings_;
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
};

}  // namespace raftkv::store
