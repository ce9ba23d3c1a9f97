#include "store/tables/lease_table.h"

#include <memory>
#include <string>

#include <rocksdb/iterator.h>
#include <rocksdb/options.h>

#include "common/check.h"
#include "store/live/merged_scan.h"
#include "store/records/mvcc.h"
#include "store/slices/sliced_batch.h"
#include "store/tables/lease_reader.h"

namespace raftkv::store {
namespace {

void CheckWritten(const rocksdb::Status& status) {
  RAFTKV_CHECK(status.ok(), "changing leases: " + status.ToString());
}

}  // namespace

std::optional<Lease> LeaseTable::Find(int64_t id) const {
  if (auto it = changed_.find(id); it != changed_.end()) return it->second;
  const std::string key = LeaseKey(id);
  std::optional<Lease> lease;
  const auto decode = [&](std::string_view, std::string_view record) -> StatusOr<bool> {
    RAFTKV_ASSIGN_OR_RETURN(lease, DecodeLeaseRecord(key, record));
    return false;
  };
  std::optional<KeyVersion> known;
  std::string record;
  Status status;
  if (!index_->Find(key, INT64_MAX, &known, &record) || (known && known->apart_bytes != 0)) {
    // A walk, so that the index learns it. Kubernetes puts a thousand keys in a row on one lease.
    status = UnversionedRecords(db_, kv_, index_).Walk(key, key + '\0', decode);
  } else if (known) {
    status = decode(key, record).status();
  }
  RAFTKV_CHECK(status.ok(), status.ToString());
  return lease;
}

bool LeaseTable::Takes(int64_t id) const {
  const std::optional<Lease> lease = Find(id);
  return lease && !lease->ending;
}

void LeaseTable::Move(std::string_view user_key, int64_t from, int64_t to) {
  if (from != 0) changed_keys_.insert_or_assign(changed_keys_.end(), {from, user_key}, false);
  if (to != 0) changed_keys_[{to, user_key}] = true;
}

// Merges three sorted lists: what is stored, the slices of this batch, and its changes in memory.
void LeaseTable::ForEachKey(int64_t id, const std::function<bool(std::string_view)>& take,
                            std::string_view first) const {
  const auto scan_stored = [&](const VersionVisitor& visit) {
    // The index is about to forget the keys of a sliced batch, so it need not learn them.
    return UnversionedRecords(db_, kv_, slices_->empty() ? index_ : nullptr)
        .ForEachLeaseKey(id, first, [&](std::string_view key) { return visit({.key = key}); });
  };
  const auto scan_sliced = [&](const VersionVisitor& visit) {
    const std::string prefix = LeaseAttachmentKey(id, "");
    RunReader records(slices_->RunsOf(kLeaseKeyKind), LeaseAttachmentKey(id, first));
    KeyVersion sliced;
    const auto next_sliced = [&]() -> const KeyVersion* {
      const RunRecord* const record = records.Next();
      if (record == nullptr || !record->key.starts_with(prefix)) return nullptr;
      sliced = {.key = record->key.substr(prefix.size()), .tombstone = record->is_deletion()};
      return &sliced;
    };
    return MergedScan(next_sliced, scan_stored, visit);
  };
  auto change = changed_keys_.lower_bound({id, first});
  KeyVersion changed;
  const auto next_changed = [&]() -> const KeyVersion* {
    if (change == changed_keys_.end() || change->first.first != id) return nullptr;
    changed = {.key = change->first.second, .tombstone = !change->second};
    ++change;
    return &changed;
  };
  const Status status =
      MergedScan(next_changed, scan_sliced, [&](const KeyVersion& one) { return take(one.key); });
  RAFTKV_CHECK(status.ok(), "reading the keys of a lease: " + status.ToString());
}

bool LeaseTable::HasKeyOutside(int64_t id, const KeySet& keys) const {
  const auto walk = [&](std::string_view first, const auto& take) {
    ForEachKey(id, take, first);
    return Status::Ok();
  };
  return LeaseHasKeyOutside(walk, keys).value();
}

void LeaseTable::Flush(Index applied, rocksdb::WriteBatch* batch) {
  const Revision now{static_cast<int64_t>(applied.value())};
  for (const auto& [id, lease] : changed_) {
    const std::string key = LeaseKey(id);
    const std::string record = lease ? EncodeLeaseRecord(key, *lease) : "";
    CheckWritten(lease ? batch->Put(kv_.get(), key, record) : batch->Delete(kv_.get(), key));
    index_->Store({.key = key, .mod = now, .tombstone = !lease, .value = record});
  }
  changed_.clear();
  FlushKeys(now, batch);
}

void LeaseTable::FlushKeys(Revision now, rocksdb::WriteBatch* batch) {
  for (const auto& [attachment, exists] : changed_keys_) {
    const std::string key = LeaseAttachmentKey(attachment.first, attachment.second);
    CheckWritten(exists ? batch->Put(kv_.get(), key, EncodeEmptyRecord(key))
                        : batch->Delete(kv_.get(), key));
    if (!now.none()) index_->Store({.key = key, .mod = now, .tombstone = !exists});
  }
  changed_keys_.clear();
}

}  // namespace raftkv::store
