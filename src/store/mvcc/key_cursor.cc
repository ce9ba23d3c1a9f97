#include "store/mvcc/key_cursor.h"

#include <utility>

#include "store/engine/engine_options.h"
#include "store/mvcc/key_counts.h"
#include "store/records/value_record.h"

namespace raftkv::store {

Status DecodeVersionAt(const rocksdb::Iterator& it, Revision revision, KeyVersion* out) {
  DataRecord record;
  RAFTKV_RETURN_IF_ERROR(DecodeVersionOrStub(it.key().ToStringView(), it.value().ToStringView(),
                                             &record, &out->apart_bytes));
  out->mod = revision;
  out->tombstone = record.tombstone;
  out->create_revision = record.create_revision;
  out->version = record.version;
  out->lease = record.lease;
  out->value = record.value;
  return Status::Ok();
}

MvccView::Cursor::Cursor(MvccView* view, const KeyRange& range, int64_t at)
    : view_(view),
      it_(view->ScanIterator()),
      at_(at),
      target_(DataPrefix(range.key)),
      dead_from_(range.key) {
  view->BoundScans(range.unbounded ? std::string(1, kDataKind + 1) : DataPrefix(range.end));
}

Status MvccView::Cursor::Next(bool* found) {
  *found = false;
  RAFTKV_RETURN_IF_ERROR(prefix_.empty() ? Seek() : SkipKey());
  while (it_->Valid()) {
    const std::string_view key = it_->key().ToStringView();
    Revision revision;
    RAFTKV_RETURN_IF_ERROR(DecodeDataKey(key, &user_key_, &revision));
    prefix_.assign(DataPrefixOf(key));
    is_done_with_key_ = false;
    RAFTKV_RETURN_IF_ERROR(view_->AddWork(it_->value().size()));
    bool has_version = true;
    if (revision.main > at_) {
      RAFTKV_ASSIGN_OR_RETURN(has_version, SeekVersion(&revision));
    }
    if (has_version) RAFTKV_RETURN_IF_ERROR(DecodeVersionAt(*it_, revision, &version_));
    if (has_version && !version_.tombstone) {
      if (version_.value.size() >= kApartValueBytes) view_->findings_.has_large_inline_value = true;
      version_.key = user_key_;
      EndDeadRun();
      dead_from_.assign(user_key_).push_back('\0');
      *found = true;
      return Status::Ok();
    }
    if (++dead_keys_ >= kRemovedRunMax && AtKey()) {
      is_done_with_key_ = true;
      AimBehindKey();
      Pause(user_key_);
      RAFTKV_RETURN_IF_ERROR(Seek());
    } else {
      RAFTKV_RETURN_IF_ERROR(SkipKey());
    }
  }
  EndDeadRun();
  return Status::Ok();
}

// Prefixes end with 01, and no key continues one: 02 is behind every version of the key.
void MvccView::Cursor::AimBehindKey() {
  target_ = prefix_;
  target_.back() = '\x02';
}

Status MvccView::Cursor::Seek() {
  view_->stubs_passed_ += 2;
  it_->Seek(target_);
  return it_->Valid() ? Status::Ok() : PassRemovedRecords();
}

Status MvccView::Cursor::Step() {
  it_->Next();
  if (!it_->Valid()) return PassRemovedRecords();
  if (IsStub(it_->value().ToStringView())) ++view_->stubs_passed_;
  return Status::Ok();
}

// Goes on from where RocksDB has given up, until the iterator is at a record or at its end.
Status MvccView::Cursor::PassRemovedRecords() {
  std::string user_key;
  while (!it_->Valid() && it_->status().IsIncomplete()) {
    RAFTKV_RETURN_IF_ERROR(
        FromRocksDb(it_->GetProperty("rocksdb.iterator.internal-key", &target_), "kv: scan"));
    view_->findings_.removed_records += kRemovedRunMax;
    RAFTKV_RETURN_IF_ERROR(view_->AddWork(/*bytes=*/0, kRemovedRunMax));
    if (is_done_with_key_ && target_.starts_with(prefix_)) {
      AimBehindKey();
    } else if (Revision unused; DecodeDataKey(target_, &user_key, &unused).ok()) {
      Pause(user_key);
    }
    view_->stubs_passed_ += 2;
    it_->Seek(target_);
  }
  return FromRocksDb(it_->status(), "kv: scan");
}

// No key from `dead_from_` to before `user_key` is live. May move `target_` ahead.
void MvccView::Cursor::Pause(std::string_view user_key) {
  ++pauses_;
  dead_keys_ = 0;
  dead_to_ = user_key;
  if (view_->counts_ != nullptr && view_->counts_->SkipEmptySpans(at_, &dead_to_)) {
    target_ = DataPrefix(dead_to_);
  }
}

void MvccView::Cursor::EndDeadRun() {
  // A scan pauses up to twice even for a run of deleted keys that the counts already know.
  constexpr size_t kPausesWorthNoting = 3;
  dead_keys_ = 0;
  if (std::exchange(pauses_, 0) < kPausesWorthNoting || view_->counts_ == nullptr) return;
  ScanFindings& findings = view_->findings_;
  if (!findings.empty_ranges.empty() &&
      (findings.empty_at != at_ || dead_from_ < findings.empty_ranges.back().second)) {
    return;
  }
  findings.empty_at = at_;
  if (dead_from_ < dead_to_) findings.empty_ranges.emplace_back(dead_from_, dead_to_);
}

// Goes from a version that is too new to the newest one at or below the revision. Returns false if
// there is none, with the iterator behind the key.
StatusOr<bool> MvccView::Cursor::SeekVersion(Revision* revision) {
  for (int steps = 0; revision->main > at_; ++steps) {
    if (steps < kStepsMax) {
      RAFTKV_RETURN_IF_ERROR(Step());
    } else {
      target_ = prefix_;
      AppendInvertedRevision(&target_, LastOf(at_));
      RAFTKV_RETURN_IF_ERROR(Seek());
    }
    if (!AtKey()) return false;
    *revision = DataKeyRevision(it_->key().ToStringView());
  }
  return true;
}

// Returns whether a single step over the older versions of this key may cost more than a seek. A
// step loads the inline value that it lands on, and passes removed versions.
bool MvccView::Cursor::StepsAreCostly() const {
  constexpr int64_t kManyVersions = 64;
  return version_.version > kManyVersions ||
         (version_.version > 1 && version_.value.size() >= kLargeValueBytes);
}

Status MvccView::Cursor::SkipKey() {
  is_done_with_key_ = true;
  for (int steps = StepsAreCostly() ? 0 : kStepsMax; steps > 0 && AtKey(); --steps) {
    RAFTKV_RETURN_IF_ERROR(Step());
  }
  if (!AtKey()) return Status::Ok();
  AimBehindKey();
  return Seek();
}

}  // namespace raftkv::store
