// Walks the live keys of a range at a revision. MvccView scans with it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <rocksdb/iterator.h>

#include "common/status.h"
#include "store/mvcc/mvcc_view.h"

namespace raftkv::store {

// Decodes the record under a data key of `revision`. Does not set `out->key`.
Status DecodeVersion(std::string_view data_key, std::string_view bytes, Revision revision,
                     KeyVersion* out);
inline Status DecodeVersionAt(const rocksdb::Iterator& it, Revision revision, KeyVersion* out) {
  return DecodeVersion(it.key().ToStringView(), it.value().ToStringView(), revision, out);
}

// On disk, any number of dead records may lie between two live keys: old versions, tombstones, and
// the markers that RocksDB keeps for removed records. The cursor pauses after every few hundred, to
// count them as work and to tell the index how far it has come.
class MvccView::Cursor final : public LiveWalk {
 public:
  Cursor(MvccView* view, int64_t at, Values values, const Visitor& visit)
      : LiveWalk(view->live_, at, values != Values::kSkip, visit), view_(view) {
    // All writes wait for a scan on the apply thread.
    if (view->overlay_ != nullptr) Insist();
    if (!view->fills_index_) LearnNothing();
  }

 private:
  // How many entries to step over before a seek is the cheaper way. A seek searches every table of
  // level 0 again, and a store that is written to has up to twenty.
  static constexpr int kStepsMax = 32;

  Status ScanDisk(std::string_view begin, std::string_view end) override;
  Status FindOnDisk(std::string_view key, std::optional<KeyVersion>* found) override;
  Status Prepare(KeyVersion* version, const LivePiece& piece) override;

  bool AtKey() const { return data_key_.starts_with(prefix_); }
  bool Land();
  void AimBehindKey();
  Status Seek();
  Status Step();
  Status PassRemovedRecords();
  StatusOr<bool> SeekVersion(Revision* revision);
  bool StepsAreCostly() const;
  Status SkipKey();
  bool HoldsOldTables();
  Status SkipKeyWithNewIterators();

  MvccView* const view_;
  rocksdb::Iterator* it_ = nullptr;
  // What `it_` is at, because asking it takes a virtual call each time. The key is empty while
  // the iterator is not valid.
  std::string_view data_key_;
  std::string_view record_;
  std::string prefix_;  // of the key the cursor is at
  std::string user_key_;
  std::string target_;  // of the next seek
  KeyVersion version_;
  bool is_done_with_key_ = false;
  size_t unchecked_bytes_ = 0;  // passed since HoldsOldTables last asked RocksDB
};

}  // namespace raftkv::store
