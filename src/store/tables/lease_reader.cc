#include "store/tables/lease_reader.h"

#include <limits>
#include <memory>
#include <utility>

#include <rocksdb/iterator.h>
#include <rocksdb/options.h>

#include "common/coding.h"
#include "common/crc32c.h"
#include "store/engine/iterator.h"
#include "store/engine/kv_kinds.h"
#include "store/records/mvcc.h"

namespace raftkv::store {

StatusOr<std::optional<Lease>> ReadLease(rocksdb::DB* db, const FamilyHandle& kv, int64_t id) {
  const std::string key = LeaseKey(id);
  rocksdb::PinnableSlice bytes;
  const rocksdb::Status status = db->Get(rocksdb::ReadOptions(), kv.get(), key, &bytes);
  if (status.IsNotFound()) return std::optional<Lease>();
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(status, "kv: read a lease"));
  RAFTKV_ASSIGN_OR_RETURN(Lease lease, DecodeLeaseRecord(key, bytes.ToStringView()));
  return std::optional<Lease>(lease);
}

StatusOr<std::vector<Lease>> ReadLeases(const UnversionedRecords& records,
                                        std::optional<int64_t> after, size_t max) {
  std::vector<Lease> leases;
  if (max == 0 || after == std::numeric_limits<int64_t>::max()) return leases;
  const auto add = [&](std::string_view key, std::string_view record) -> StatusOr<bool> {
    RAFTKV_ASSIGN_OR_RETURN(leases.emplace_back(), DecodeLeaseRecord(key, record));
    return leases.size() < max;
  };
  RAFTKV_RETURN_IF_ERROR(records.Walk(after ? LeaseKey(*after + 1) : std::string(1, kLeaseKind),
                                      std::string(1, kLeaseKind + 1), add));
  return leases;
}

StatusOr<std::vector<std::string>> ReadLeaseKeys(const UnversionedRecords& records, int64_t id) {
  std::vector<std::string> keys;
  const auto add = [&](std::string_view key) -> StatusOr<bool> {
    keys.emplace_back(key);
    return true;
  };
  RAFTKV_RETURN_IF_ERROR(records.ForEachLeaseKey(id, "", add));
  return keys;
}

StatusOr<bool> LeaseHasKeyOutside(const LeaseKeyWalk& walk, const KeySet& keys) {
  for (std::string from;;) {
    bool found = false;
    std::optional<KeySet::End> end;
    RAFTKV_RETURN_IF_ERROR(walk(from, [&](std::string_view key) {
      found = true;
      end = keys.EndOfPartWith(key);
      return false;
    }));
    if (!end) return found;
    if (end->is_last) return false;
    from = end->key;
  }
}

StatusOr<UnversionedHash> HashUnversioned(rocksdb::DB* db, const FamilyHandle& kv,
                                          const std::function<bool()>& stop) {
  constexpr uint64_t kRecordsBetweenStops = 1024;
  rocksdb::ReadOptions options;
  options.total_order_seek = true;
  options.fill_cache = false;
  // One iterator sees one state, so that the applied record is that of the leases.
  const auto it = OpenIterator(db, kv.get(), options);
  UnversionedHash hash;
  it->Seek(AppliedKey());
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(it->status(), "kv: read the applied record"));
  if (it->Valid() && it->key() == AppliedKey()) {
    RAFTKV_ASSIGN_OR_RETURN(const AppliedRecord applied,
                            DecodeAppliedRecord(it->value().ToStringView()));
    hash.applied = applied.position.index;
  }
  uint64_t records = 0;
  std::string sizes;
  for (const char kind : {kLeaseKeyKind, kLeaseKind, kAuthKind, kRoleKind, kUserKind}) {
    for (it->Seek(std::string(1, kind)); it->Valid() && it->key()[0] == kind; it->Next()) {
      if (++records % kRecordsBetweenStops == 0 && stop && stop()) {
        return Status(Code::kCancelled, "hashing the leases was stopped");
      }
      const std::string_view key = it->key().ToStringView();
      const std::string_view record = it->value().ToStringView();
      RAFTKV_RETURN_IF_ERROR(CheckRecord(key, record));
      sizes.clear();
      AppendVarint(&sizes, key.size());
      AppendVarint(&sizes, record.size());
      hash.hash = ExtendCrc32c(ExtendCrc32c(ExtendCrc32c(hash.hash, sizes), key), record);
    }
    RAFTKV_RETURN_IF_ERROR(FromRocksDb(it->status(), "kv: hash leases and users"));
  }
  return hash;
}

}  // namespace raftkv::store
