#include "store/mvcc/batch_writer.h"

#include <utility>

#include "common/check.h"
#include "store/engine/long_keys.h"
#include "store/records/value_record.h"

namespace raftkv::store {

BatchWriter::BatchWriter(rocksdb::DB* db, FamilyHandle kv, LiveIndex* live, LeaseTable* leases,
                         int64_t revision, rocksdb::WriteBatch* batch, SlicedBatch* slices,
                         std::vector<Change>* changes)
    : kv_(kv),
      live_(live),
      leases_(leases),
      revision_(revision),
      batch_(batch),
      slices_(slices),
      changes_(changes),
      sliced_(slices),
      view_(MvccView::ForApply(db, std::move(kv), &overlay_, live)) {}

void BatchWriter::Begin() { sub_ = 0; }

void BatchWriter::End() {
  revision_ = revision();
  sub_ = 0;
}

size_t BatchWriter::MakeRoom() {
  const SliceLimits& limits = slices_->limits();
  const size_t limit = is_sliced() ? limits.slice_bytes : limits.first_slice_bytes;
  if (overlay_.bytes() < limit) return limit - overlay_.bytes();
  EndSlice();
  return limits.slice_bytes;
}

void BatchWriter::EndSlice() {
  AddVersions(/*is_slice=*/true);
  leases_->FlushKeys(/*now=*/{}, batch_);
  slices_->Add(batch_);
  if (changes_ != nullptr) *std::exchange(changes_, nullptr) = std::vector<Change>();
  overlay_.Clear();
  view_.Include(&sliced_);
}

void BatchWriter::Finish() { AddVersions(is_sliced()); }

void BatchWriter::NoteEmptied(const KeyRange& range, uint64_t keys) {
  if (is_sliced() && !range.single) emptied_.emplace_back(range, keys);
}

void BatchWriter::IndexEmptiedRanges() {
  for (const auto& [range, keys] : emptied_) {
    LivePiece piece;
    piece.begin = range.key;
    piece.end = range.end;
    piece.dead_records = 2 * keys;
    live_->Learn(piece, revision_, /*wants_values=*/false);
  }
}

// In the order of their keys, so that one search of the memtable warms the cache for the next.
void BatchWriter::AddVersions(bool is_slice) {
  const auto add = [&](const KeyVersion& version) {
    AddToBatch(version);
    if (is_slice) {
      sliced_.Note(version.key);
      sliced_writes_.Add(version);
    } else {
      live_->Store(version);
    }
  };
  for (const auto& [key, versions] : overlay_.versions()) {
    data_key_.clear();
    AppendDataPrefix(&data_key_, key);
    for (const KeyVersion& version : versions.older) add(version);
    add(versions.newest);
  }
  if (is_slice && !overlay_.versions().empty())
    WidenSlicedBounds(overlay_.versions().begin()->first, overlay_.versions().rbegin()->first);
}

void BatchWriter::WidenSlicedBounds(std::string_view lowest, std::string_view highest) {
  if (!sliced_bounds_) sliced_bounds_.emplace().lowest = lowest;
  if (lowest < sliced_bounds_->lowest) sliced_bounds_->lowest = lowest;
  if (highest > sliced_bounds_->highest) sliced_bounds_->highest = highest;
}

void BatchWriter::Put(std::string_view key, std::string_view value, int64_t lease,
                      const KeyVersion* previous) {
  emptied_.clear();
  const Revision mod{revision_ + 1, sub_};
  KeyVersion version{.key = key,
                     .mod = mod,
                     .tombstone = false,
                     .create_revision = previous ? previous->create_revision : mod.main,
                     .version = previous ? previous->version + 1 : 1,
                     .lease = lease,
                     .value = value};
  const int64_t lease_before = previous ? previous->lease : 0;
  if (lease != lease_before) leases_->Move(key, lease_before, lease);
  if (sums_ != nullptr) {
    sums_->Add(key, KeysAndBytes::OfKey(key, value.size()));
    if (previous != nullptr) SumUpDeletion({key, previous->mod, 0, previous->value_bytes()});
  }
  Write(version, previous ? previous->mod : Revision{});
}

// A migration passes versions without a revision for keys that don't exist here.
void BatchWriter::SumUpDeletion(const LiveKey& live) {
  if (sums_ != nullptr && live.mod.main != 0)
    sums_->Add(live.key, -KeysAndBytes::OfKey(live.key, live.value_bytes));
}

void BatchWriter::Delete(const LiveKey& live) {
  if (live.lease != 0) leases_->Move(live.key, live.lease, 0);
  SumUpDeletion(live);
  Write({.key = live.key, .mod = {revision_ + 1, sub_}, .tombstone = true}, live.mod);
}

void BatchWriter::DeleteInOrder(std::span<const LiveKey> keys) {
  size_t bytes = 0;
  for (const LiveKey& live : keys) bytes += VersionBytes(live.key);
  if (!is_sliced() || !overlay_.versions().empty() || bytes < slices_->limits().slice_bytes) {
    for (const LiveKey& live : keys) Delete(live);
    return;
  }
  // These keys fill a slice by themselves, so they need not be sorted in the overlay first.
  RAFTKV_CHECK(keys.size() < UINT32_MAX - sub_, "too many changes in one transaction");
  const auto mod_of = [this](size_t i) {
    return Revision{revision_ + 1, sub_ + static_cast<uint32_t>(i)};
  };
  std::string key;
  slices_->AddInOrder(keys.size(), [&](size_t i) {
    key = RevisionKey(mod_of(i));
    EncodeRevisionRecord(key, mod_of(i), {/*tombstone=*/true, keys[i].mod, keys[i].key}, &record_);
    return RunRecord{key, record_};
  });
  slices_->AddInOrder(keys.size(), [&](size_t i) {
    key.clear();
    AppendDataPrefix(&key, keys[i].key);
    AppendInvertedRevision(&key, mod_of(i));
    EncodeDataRecordHead(key, revision_ + 1, {.tombstone = true}, &record_);
    return RunRecord{key, record_};
  });
  for (const LiveKey& live : keys) {
    if (live.lease != 0) leases_->Move(live.key, live.lease, 0);
    sliced_.Note(live.key);
    SumUpDeletion(live);
  }
  sub_ += static_cast<uint32_t>(keys.size());
  sliced_writes_.deletes += keys.size();
  WidenSlicedBounds(keys.front().key, keys.back().key);
  EndSlice();
}

void BatchWriter::Write(const KeyVersion& version, Revision previous) {
  RAFTKV_CHECK(sub_ < UINT32_MAX, "too many changes in one transaction");
  const std::string revision_key = RevisionKey(version.mod);
  EncodeRevisionRecord(revision_key, version.mod, {version.tombstone, previous, version.key},
                       &record_);
  const rocksdb::Status status = batch_->Put(kv_.get(), revision_key, record_);
  RAFTKV_CHECK(status.ok(), status.ToString());
  overlay_.Add(version);
  if (changes_ != nullptr) changes_->push_back({version, previous});
  ++sub_;
}

// `data_key_` begins with the key's prefix.
void BatchWriter::AddToBatch(const KeyVersion& version) {
  const bool is_apart = version.value.size() >= kApartValueBytes;
  const size_t prefix_bytes = data_key_.size();
  AppendInvertedRevision(&data_key_, version.mod);
  const DataRecord data{version.tombstone, version.create_revision, version.version, version.lease,
                        version.value};
  const std::string_view value = EncodeDataRecordHead(data_key_, version.mod.main, data, &record_);
  const rocksdb::Slice key(data_key_);
  const rocksdb::Slice parts[] = {record_, value};
  if (is_apart) data_key_.front() = kValueKind;
  rocksdb::Status status =
      batch_->Put(kv_.get(), rocksdb::SliceParts(&key, 1), rocksdb::SliceParts(parts, 2));
  if (is_apart && status.ok()) {
    data_key_.front() = kDataKind;
    EncodeStub(data_key_, data, &record_);
    status = batch_->Put(kv_.get(), data_key_, record_);
    if (status.ok() && data_key_.size() >= kLongKeyBytes)
      status = batch_->Delete(kv_.get(), KeyAfterValues());
  }
  RAFTKV_CHECK(status.ok(), status.ToString());
  data_key_.resize(prefix_bytes);
}

}  // namespace raftkv::store
