// Collects the changes of consecutive entries in one RocksDB batch, and lets later entries see
// them. Changes that don't fit into memory go to slices (slices/sliced_batch.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include "store/engine/engine.h"
#include "store/mvcc/changes.h"
#include "store/mvcc/key_total.h"
#include "store/mvcc/mvcc_view.h"
#include "store/mvcc/overlay.h"
#include "store/mvcc/prefix_set.h"
#include "store/mvcc/sliced_versions.h"
#include "store/tables/lease_table.h"

namespace raftkv::store {

// The apply thread owns this object, which lives for one batch. The keys and values passed in must
// live as long as this object, or come from Overlay::Keep.
class BatchWriter {
 public:
  // Starts a batch. `revision` and `live` describe the store before the batch; Finish updates
  // `live`. `leases` learns which keys change their lease. Changes are written to `batch`, and
  // listed in `changes` unless that is null; the list's views live as long as the batch's.
  // Once there are `slices`, the list stays empty, and the caller must make `live` forget their keys.
  BatchWriter(rocksdb::DB* db, FamilyHandle kv, LiveIndex* live, LeaseTable* leases,
              int64_t revision, rocksdb::WriteBatch* batch, SlicedBatch* slices,
              std::vector<Change>* changes = nullptr);

  BatchWriter(const BatchWriter&) = delete;
  BatchWriter& operator=(const BatchWriter&) = delete;

  // Begins a revision: all changes until the next Begin belong to it, in order.
  void Begin();
  // Returns the store's revision if nothing has changed since Begin, otherwise one more. By etcd's
  // rule, a transaction's own reads see and report this revision.
  int64_t revision() const { return revision_ + (sub_ > 0 ? 1 : 0); }
  int64_t begin_revision() const { return revision_; }

  // Moves the changes to a slice if they take too much memory. Returns how many more bytes fit
  // (VersionBytes). This ends the life of all that the view and the overlay have returned, so call it
  // before reading for a change.
  size_t MakeRoom();
  // Adds all later changes to `sums`, which must outlive them.
  void SumUpIn(PrefixChanges* sums) { sums_ = sums; }

  // Writes a key. `previous` is what view()->Get found at revision(), null if there is no such key.
  // It may still point into the view.
  void Put(std::string_view key, std::string_view value, int64_t lease, const KeyVersion* previous);
  // Names a key with the revision, the lease and the value's size of its live version.
  struct LiveKey {
    std::string_view key;
    Revision mod;
    int64_t lease = 0;
    size_t value_bytes = 0;
  };
  void Delete(const LiveKey& live);
  // Deletes keys that are in order. Like MakeRoom, this may end a slice.
  void DeleteInOrder(std::span<const LiveKey> keys);
  void End();
  // Makes `revision`, which must be higher, the store's revision without any change. Call this
  // between revisions.
  void SkipTo(int64_t revision) { revision_ = revision; }

  // Adds the versions to the batch. Call this once, last, before the batch is written.
  void Finish();

  bool is_sliced() const { return !slices_->empty(); }
  const KeyWrites& sliced_writes() const { return sliced_writes_; }
  const std::optional<KeyBounds>& sliced_bounds() const { return sliced_bounds_; }
  // Says that all `keys` of a range were deleted. The range must live as long as this object.
  void NoteEmptied(const KeyRange& range, uint64_t keys);
  // Tells `live` about these ranges, after it has forgotten the keys of the slices. The next read
  // would otherwise have to pass all their deletions on disk.
  void IndexEmptiedRanges();

  MvccView* view() { return &view_; }
  Overlay* overlay() { return &overlay_; }
  const LeaseTable& leases() const { return *leases_; }
  // Returns about how much memory the changes take until they are written.
  size_t overlay_bytes() const { return overlay_.bytes(); }
  rocksdb::ColumnFamilyHandle* kv() { return kv_.get(); }
  rocksdb::WriteBatch* batch() { return batch_; }

 private:
  void SumUpDeletion(const LiveKey& live);
  void EndSlice();
  void WidenSlicedBounds(std::string_view lowest, std::string_view highest);
  void AddVersions(bool is_slice);
  void Write(const KeyVersion& version, Revision previous);
  void AddToBatch(const KeyVersion& version);

  FamilyHandle kv_;
  LiveIndex* live_;
  LeaseTable* leases_;
  int64_t revision_;
  uint32_t sub_ = 0;  // Revision::sub of the next change
  rocksdb::WriteBatch* batch_;
  SlicedBatch* const slices_;
  std::vector<Change>* changes_;
  PrefixChanges* sums_ = nullptr;
  SlicedVersions sliced_;
  KeyWrites sliced_writes_;
  std::optional<KeyBounds> sliced_bounds_;
  std::vector<std::pair<KeyRange, uint64_t>> emptied_;  // since the last put
  Overlay overlay_;
  MvccView view_;
  std::string data_key_;  // scratch
  std::string record_;    // scratch
};

}  // namespace raftkv::store
