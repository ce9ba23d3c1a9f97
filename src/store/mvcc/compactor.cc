#include "store/mvcc/compactor.h"

#include <algorithm>

#include "common/check.h"
#include "store/engine/iterator.h"
#include "store/engine/long_keys.h"
#include "store/records/times.h"
#include "store/records/value_record.h"
#include "store/tables/bounded_iterator.h"

namespace raftkv::store {

bool Compactor::Step(size_t entries_max, AppliedRecord* applied, rocksdb::WriteBatch* batch) {
  if (applied->compacted_to >= applied->compact_revision) return false;
  if (target_ != applied->compact_revision) {
    // A new target, or a restart. The revision that the last walk ended at is visited again, for
    // the tombstones it had to leave.
    target_ = applied->compact_revision;
    next_ = {std::max<int64_t>(applied->compacted_to, 1), 0};
  }
  const BoundedIterator it(db_, kv_.get(), RevisionKey({target_ + 1, 0}));
  it->Seek(RevisionKey(next_));
  constexpr size_t kKeyBytesMax = 1 << 20;  // a single key can be as large as a request
  size_t key_bytes = 0;
  const bool may_be_apart = MayHaveApartValues();
  for (size_t i = 0; i < entries_max && key_bytes < kKeyBytesMax && it->Valid(); ++i, it->Next()) {
    const std::string_view key(it->key().data(), it->key().size());
    Revision revision;
    RevisionRecord record;
    Status status = DecodeRevisionKey(key, &revision);
    if (status.ok()) {
      status = DecodeRevisionRecord(key, {it->value().data(), it->value().size()}, &record);
    }
    RAFTKV_CHECK(status.ok(), status.ToString());
    key_bytes += record.user_key.size();
    if (revision.main > applied->compacted_to && !record.previous.none()) {
      Remove(record.user_key, record.previous, may_be_apart, batch);
    }
    if (record.tombstone && revision.main < target_) {
      Remove(record.user_key, revision, /*may_be_apart=*/false, batch);
    }
    next_ = revision.sub < UINT32_MAX ? Revision{revision.main, revision.sub + 1}
                                      : Revision{revision.main + 1, 0};
  }
  RAFTKV_CHECK(it->status().ok(), it->status().ToString());
  // In order, most of them need no search of the memtable.
  std::ranges::sort(removed_);
  for (const Revision revision : removed_) Delete(RevisionKey(revision), batch);
  removed_.clear();
  // Revisions before the next one are done, whatever their number of changes.
  const int64_t done_to = it->Valid() ? std::max(applied->compacted_to, next_.main - 1) : target_;
  RemoveTimes(applied->compacted_to, done_to, batch);
  applied->compacted_to = done_to;
  if (!it->Valid()) target_ = 0;
  return it->Valid();
}

void Compactor::RemoveTimes(int64_t from, int64_t below, rocksdb::WriteBatch* batch) {
  const BoundedIterator it(db_, kv_.get(), TimesKey(below));
  for (it->Seek(TimesKey(from)); it->Valid(); it->Next()) Delete(it->key(), batch);
  RAFTKV_CHECK(it->status().ok(), it->status().ToString());
}

void Compactor::Remove(std::string_view user_key, Revision revision, bool may_be_apart,
                       rocksdb::WriteBatch* batch) {
  removed_.push_back(revision);
  key_.clear();
  AppendDataPrefix(&key_, user_key);
  AppendInvertedRevision(&key_, revision);
  Delete(key_, batch);
  key_.front() = kValueKind;
  if (!may_be_apart || !MayExist(key_)) return;
  if (key_.size() >= kLongKeyBytes) Delete(KeyAfterValues(), batch);
  Delete(key_, batch);
}

void Compactor::Delete(const rocksdb::Slice& key, rocksdb::WriteBatch* batch) const {
  const rocksdb::Status status = batch->Delete(kv_.get(), key);
  RAFTKV_CHECK(status.ok(), status.ToString());
}

// One seek saves a store of small values a lookup for each version.
bool Compactor::MayHaveApartValues() const {
  const std::string end = KeyAfterValues();
  const rocksdb::Slice bound(end);
  rocksdb::ReadOptions options;
  options.total_order_seek = true;
  options.iterate_upper_bound = &bound;
  options.max_skippable_internal_keys = 1;
  const auto it = OpenIterator(db_, kv_.get(), options);
  it->Seek(std::string(1, kValueKind));
  return it->Valid() || !it->status().ok();
}

// Asks only what is in memory. For a key with small values, that is usually the Bloom filters.
// The needless deletion of a long key would cost more than a read.
bool Compactor::MayExist(const std::string& key) const {
  rocksdb::ReadOptions options;
  if (key.size() < kLongKeyBytes) options.read_tier = rocksdb::kBlockCacheTier;
  rocksdb::PinnableSlice unused;
  return !db_->Get(options, kv_.get(), key, &unused).IsNotFound();
}

}  // namespace raftkv::store
