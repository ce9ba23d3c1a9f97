#include "store/tables/lease_table.h"

#include <memory>
#include <string>

#include <rocksdb/iterator.h>
#include <rocksdb/options.h>

#include "common/check.h"
#include "store/records/mvcc.h"
#include "store/tables/lease_reader.h"

namespace raftkv::store {
namespace {

void CheckWritten(const rocksdb::Status& status) {
  RAFTKV_CHECK(status.ok(), "changing leases: " + status.ToString());
}

}  // namespace

std::optional<Lease> LeaseTable::Find(int64_t id) const {
  if (auto it = changed_.find(id); it != changed_.end()) return it->second;
  if (auto it = recent_.find(id); it != recent_.end()) return it->second;
  const StatusOr<std::optional<Lease>> lease = ReadLease(db_, kv_, id);
  RAFTKV_CHECK(lease.ok(), lease.status().ToString());
  constexpr size_t kRecentMax = 4096;
  if (recent_.size() >= kRecentMax) recent_.clear();
  if (lease->has_value()) recent_.emplace(id, **lease);
  return *lease;
}

bool LeaseTable::Takes(int64_t id) const {
  const std::optional<Lease> lease = Find(id);
  return lease && !lease->ending;
}

void LeaseTable::Move(std::string_view user_key, int64_t from, int64_t to) {
  if (from != 0) changed_keys_[{from, user_key}] = false;
  if (to != 0) changed_keys_[{to, user_key}] = true;
}

// Merges two sorted lists: what is on disk, and what this batch changed.
void LeaseTable::ForEachKey(int64_t id, const std::function<bool(std::string_view)>& take,
                            std::string_view first) const {
  const BoundedIterator it = LeaseKeyIterator(db_, kv_.get(), id);
  it->Seek(LeaseAttachmentKey(id, first));
  auto change = changed_keys_.lower_bound({id, first});
  for (;;) {
    RAFTKV_CHECK(it->status().ok(), "reading the keys of a lease: " + it->status().ToString());
    const bool on_disk = it->Valid();
    const bool changed = change != changed_keys_.end() && change->first.first == id;
    if (!on_disk && !changed) return;
    std::string_view stored;
    if (on_disk) {
      int64_t lease = 0;
      const std::string_view key = it->key().ToStringView();
      Status status = DecodeLeaseAttachmentKey(key, &lease, &stored);
      if (status.ok()) status = DecodeEmptyRecord(key, it->value().ToStringView());
      RAFTKV_CHECK(status.ok(), status.ToString());
    }
    if (changed && (!on_disk || change->first.second <= stored)) {
      if (on_disk && change->first.second == stored) it->Next();  // what the batch says holds
      if (change->second && !take(change->first.second)) return;
      ++change;
    } else {
      if (!take(stored)) return;
      it->Next();
    }
  }
}

bool LeaseTable::HasKeyOutside(int64_t id, const KeySet& keys) const {
  std::string from;
  for (;;) {
    std::optional<KeySet::End> end;
    bool found = false;
    ForEachKey(
        id,
        [&](std::string_view key) {
          found = true;
          end = keys.EndOfPartWith(key);
          return false;
        },
        from);
    if (!found) return false;
    if (!end) return true;
    if (end->is_last) return false;
    from = end->key;
  }
}

void LeaseTable::Flush(rocksdb::WriteBatch* batch) {
  for (const auto& [id, lease] : changed_) {
    recent_.erase(id);
    const std::string key = LeaseKey(id);
    CheckWritten(lease ? batch->Put(kv_.get(), key, EncodeLeaseRecord(key, *lease))
                       : batch->Delete(kv_.get(), key));
  }
  for (const auto& [attachment, exists] : changed_keys_) {
    const std::string key = LeaseAttachmentKey(attachment.first, attachment.second);
    CheckWritten(exists ? batch->Put(kv_.get(), key, EncodeEmptyRecord(key))
                        : batch->Delete(kv_.get(), key));
  }
  changed_.clear();
  changed_keys_.clear();
}

}  // namespace raftkv::store
