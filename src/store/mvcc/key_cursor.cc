#include "store/mvcc/key_cursor.h"

#include "common/machine/thresholds.h"
#include "store/engine/engine_options.h"
#include "store/records/value_record.h"

namespace raftkv::store {

Status DecodeVersion(std::string_view data_key, std::string_view bytes, Revision revision,
                     KeyVersion* out) {
  DataRecord record;
  RAFTKV_RETURN_IF_ERROR(DecodeVersionOrStub(data_key, bytes, &record, &out->apart_bytes));
  out->mod = revision;
  out->tombstone = record.tombstone;
  out->create_revision = record.create_revision;
  out->version = record.version;
  out->lease = record.lease;
  out->value = record.value;
  return Status::Ok();
}

Status MvccView::Cursor::FindOnDisk(std::string_view key, std::optional<KeyVersion>* found) {
  view_->stubs_passed_ += 2;
  RAFTKV_RETURN_IF_ERROR(view_->FindOnDisk(key, at(), found));
  return *found ? Status::Ok() : view_->AddWork(/*bytes=*/0);
}

Status MvccView::Cursor::Prepare(KeyVersion* version, const LivePiece& piece) {
  if (version->value_bytes() >= kApartValueBytes) {
    const bool may_follow_last_value = 4 * piece.dead_records <= piece.versions.size();
    view_->stubs_passed_ += may_follow_last_value ? 1 : 2;
  }
  return view_->AddWork(version->value.size());
}

Status MvccView::Cursor::ScanDisk(std::string_view begin, std::string_view end) {
  it_ = view_->ScanIterator();
  view_->BoundScans(end.empty() ? std::string(1, kDataKind + 1) : DataPrefix(end));
  target_ = DataPrefix(begin);
  is_done_with_key_ = false;
  RAFTKV_RETURN_IF_ERROR(Seek());
  for (size_t dead_keys = 0; !data_key_.empty();) {
    Revision revision;
    RAFTKV_RETURN_IF_ERROR(DecodeDataKey(data_key_, &user_key_, &revision));
    prefix_.assign(DataPrefixOf(data_key_));
    is_done_with_key_ = false;
    RAFTKV_RETURN_IF_ERROR(view_->AddWork(record_.size()));
    bool has_version = true;
    if (revision.main > at()) {
      RAFTKV_ASSIGN_OR_RETURN(has_version, SeekVersion(&revision));
    }
    if (has_version) RAFTKV_RETURN_IF_ERROR(DecodeVersion(data_key_, record_, revision, &version_));
    if (has_version && !version_.tombstone) {
      version_.key = user_key_;
      unchecked_bytes_ += version_.apart_bytes;
      if (!Found(version_)) break;
    } else {
      CountDead(1);
      if (++dead_keys % kRemovedRunMax == 0) Reached(user_key_);
    }
    RAFTKV_RETURN_IF_ERROR(HoldsOldTables() ? SkipKeyWithNewIterators() : SkipKey());
  }
  return Status::Ok();
}

// Must follow each move of the iterator. Returns whether it is at a record.
bool MvccView::Cursor::Land() {
  data_key_ = {};
  if (!it_->Valid()) return false;
  data_key_ = it_->key().ToStringView();
  record_ = it_->value().ToStringView();
  unchecked_bytes_ += data_key_.size() + record_.size();
  return true;
}

// Prefixes end with 01, and no key continues one: 02 is behind every version of the key.
void MvccView::Cursor::AimBehindKey() {
  target_ = prefix_;
  target_.back() = '\x02';
}

Status MvccView::Cursor::Seek() {
  view_->stubs_passed_ += 2;
  it_->Seek(target_);
  return Land() ? Status::Ok() : PassRemovedRecords();
}

Status MvccView::Cursor::Step() {
  it_->Next();
  if (!Land()) return PassRemovedRecords();
  if (IsStub(record_)) ++view_->stubs_passed_;
  return Status::Ok();
}

// Goes on from where RocksDB has given up, until the iterator is at a record or at its end.
Status MvccView::Cursor::PassRemovedRecords() {
  std::string user_key;
  while (!Land() && it_->status().IsIncomplete()) {
    RAFTKV_RETURN_IF_ERROR(
        FromRocksDb(it_->GetProperty("rocksdb.iterator.internal-key", &target_), "kv: scan"));
    CountDead(kRemovedRunMax);
    RAFTKV_RETURN_IF_ERROR(view_->AddWork(/*bytes=*/0, kRemovedRunMax));
    if (is_done_with_key_ && target_.starts_with(prefix_)) {
      AimBehindKey();
    } else if (Revision unused; DecodeDataKey(target_, &user_key, &unused).ok()) {
      Reached(user_key);
    }
    view_->stubs_passed_ += 2;
    it_->Seek(target_);
  }
  return FromRocksDb(it_->status(), "kv: scan");
}

// Goes from a version that is too new to the newest one at or below the revision. Returns false if
// there is none, with the iterator behind the key.
StatusOr<bool> MvccView::Cursor::SeekVersion(Revision* revision) {
  for (int steps = 0; revision->main > at(); ++steps) {
    // Nothing tells how many versions are too new, so don't bet many steps on it.
    if (steps < kStepsMax / 8) {
      RAFTKV_RETURN_IF_ERROR(Step());
    } else {
      target_ = prefix_;
      AppendInvertedRevision(&target_, LastOf(at()));
      RAFTKV_RETURN_IF_ERROR(Seek());
    }
    if (!AtKey()) return false;
    *revision = DataKeyRevision(data_key_);
  }
  return true;
}

// Returns whether a single step over the older versions of this key may cost more than a seek. A
// step loads the inline value that it lands on, and passes removed versions.
bool MvccView::Cursor::StepsAreCostly() const {
  return version_.version > 2 * kStepsMax ||
         (version_.version > 1 && version_.value.size() >= kLargeValueBytes);
}

Status MvccView::Cursor::SkipKey() {
  is_done_with_key_ = true;
  if (!AtKey()) return Status::Ok();
  for (int steps = StepsAreCostly() ? 0 : kStepsMax; steps > 0; --steps) {
    RAFTKV_RETURN_IF_ERROR(Step());
    if (!AtKey()) return Status::Ok();
    CountDead(1);
  }
  CountDead(kStepsMax);
  AimBehindKey();
  return Seek();
}

// An iterator keeps the memtables and tables of its first moment alive, and a block and a key of each
// table. Beside heavy writes, a long scan would so hold as much again as the memory plan has for memtables.
bool MvccView::Cursor::HoldsOldTables() {
  // Without a snapshot, new iterators might see another state.
  if (unchecked_bytes_ < Threshold(1 << 20, 64) || !view_->snapshot_) return false;
  unchecked_bytes_ = 0;
  std::string own;
  uint64_t current = 0;
  return it_->GetProperty("rocksdb.iterator.super-version-number", &own).ok() &&
         view_->db_->GetIntProperty(
             view_->kv_.get(), rocksdb::DB::Properties::kCurrentSuperVersionNumber, &current) &&
         own != std::to_string(current);
}

Status MvccView::Cursor::SkipKeyWithNewIterators() {
  view_->point_.reset();
  view_->values_.reset();
  view_->scan_.reset();
  std::string bound = std::move(view_->bound_->bytes);
  it_ = view_->ScanIterator();
  view_->BoundScans(std::move(bound));
  is_done_with_key_ = true;
  AimBehindKey();
  return Seek();
}

}  // namespace raftkv::store
