// Walks the live keys of a range at a revision, in RocksDB only. MvccView scans with it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include <rocksdb/iterator.h>

#include "common/status.h"
#include "store/mvcc/mvcc_view.h"

namespace raftkv::store {

// Decodes the record at `it`, which must be at a data key of `revision`. Does not set `out->key`.
Status DecodeVersionAt(const rocksdb::Iterator& it, Revision revision, KeyVersion* out);

// Between two live keys there may be any number of dead records: tombstones, and the markers that
// RocksDB keeps for removed records. The cursor pauses after every few hundred. It then counts them
// as work, and jumps ahead if the range is known to be empty. If it had to pause often, it notes the
// range as empty, for later scans.
class MvccView::Cursor {
 public:
  // `range` must not be a single key.
  Cursor(MvccView* view, const KeyRange& range, int64_t at);

  // Finds the next live key; false in `*found` at the end.
  Status Next(bool* found);
  const KeyVersion& version() const { return version_; }

 private:
  // How many entries to step over before a seek is the cheaper way: a step costs a fraction of a
  // seek, which has to search every level again.
  static constexpr int kStepsMax = 8;

  bool AtKey() const { return it_->Valid() && it_->key().starts_with(prefix_); }
  void AimBehindKey();
  Status Seek();
  Status Step();
  Status PassRemovedRecords();
  void Pause(std::string_view user_key);
  void EndDeadRun();
  StatusOr<bool> SeekVersion(Revision* revision);
  bool StepsAreCostly() const;
  Status SkipKey();

  MvccView* const view_;
  rocksdb::Iterator* const it_;
  const int64_t at_;
  std::string prefix_;  // of the key the cursor is at; empty before the first
  std::string user_key_;
  std::string target_;  // of the next seek
  KeyVersion version_;
  bool is_done_with_key_ = false;

  // The run of dead records that the cursor is in.
  std::string dead_from_;  // the first user key that may be in it
  std::string dead_to_;    // it reaches at least to before this user key
  size_t dead_keys_ = 0;   // since the last pause
  size_t pauses_ = 0;
};

}  // namespace raftkv::store
