// Collects the changes of consecutive entries in one RocksDB batch, and lets later entries see
// them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include "store/engine/engine.h"
#include "store/mvcc/changes.h"
#include "store/mvcc/mvcc_view.h"
#include "store/mvcc/overlay.h"
#include "store/tables/lease_table.h"

namespace raftkv::store {

// The apply thread owns this object, which lives for one batch. The keys and values passed in must
// live as long as this object.
class BatchWriter {
 public:
  // Starts a batch. `revision` and `live` describe the store before the batch; Finish updates
  // `live`. `leases` learns which keys change their lease. Changes are written to `batch`, and
  // listed in `changes` unless that is null; the list's views live as long as the batch's.
  BatchWriter(rocksdb::DB* db, FamilyHandle kv, LiveIndex* live, LeaseTable* leases,
              int64_t revision, rocksdb::WriteBatch* batch, std::vector<Change>* changes = nullptr);

  BatchWriter(const BatchWriter&) = delete;
  BatchWriter& operator=(const BatchWriter&) = delete;

  // Begins a revision: all changes until the next Begin belong to it, in order.
  void Begin();
  // Returns the store's revision if nothing has changed since Begin, otherwise one more. By etcd's
  // rule, a transaction's own reads see and report this revision.
  int64_t revision() const { return revision_ + (sub_ > 0 ? 1 : 0); }
  int64_t begin_revision() const { return revision_; }

  // Writes a key. `previous` is what view()->Get found at revision(), null if there is no such key.
  // It may still point into the view.
  void Put(std::string_view key, std::string_view value, int64_t lease, const KeyVersion* previous);
  // Deletes a key; `mod` and `lease` are those of its live version.
  void Delete(std::string_view key, Revision mod, int64_t lease);
  void End();
  // Makes `revision`, which must be higher, the store's revision without any change. Call this
  // between revisions.
  void SkipTo(int64_t revision) { revision_ = revision; }

  // Adds the versions to the batch. Call this once, last, before the batch is written. Returns
  // whether a value was kept apart, which happens only if `may_keep_apart`.
  bool Finish(bool may_keep_apart);

  MvccView* view() { return &view_; }
  Overlay* overlay() { return &overlay_; }
  const LeaseTable& leases() const { return *leases_; }
  // Returns about how much memory the changes take until they are written.
  size_t overlay_bytes() const { return overlay_.bytes(); }
  rocksdb::ColumnFamilyHandle* kv() { return kv_.get(); }
  rocksdb::WriteBatch* batch() { return batch_; }

 private:
  void Write(const KeyVersion& version, Revision previous);
  void AddToBatch(const KeyVersion& version, bool is_apart);

  FamilyHandle kv_;
  LiveIndex* live_;
  LeaseTable* leases_;
  int64_t revision_;
  uint32_t sub_ = 0;  // Revision::sub of the next change
  rocksdb::WriteBatch* batch_;
  std::vector<Change>* const changes_;
  Overlay overlay_;
  MvccView view_;
  std::string data_key_;  // scratch
  std::string record_;    // scratch
};

}  // namespace raftkv::store
