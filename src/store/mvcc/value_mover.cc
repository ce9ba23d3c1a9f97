#include "store/mvcc/value_mover.h"

#include <algorithm>
#include <string_view>
#include <vector>

#include "store/engine/iterator.h"
#include "store/records/command.h"
#include "store/records/mvcc.h"
#include "store/records/value_record.h"
#include "store/tables/member_reader.h"

namespace raftkv::store {

StatusOr<bool> MayKeepValuesApart(rocksdb::DB* db, const FamilyHandle& kv, bool holds_formats) {
  std::string bytes;
  const rocksdb::Status status = db->Get(rocksdb::ReadOptions(), kv.get(), AppliedKey(), &bytes);
  if (status.IsNotFound()) return !holds_formats;
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(status, "kv: read the applied record"));
  RAFTKV_ASSIGN_OR_RETURN(const AppliedRecord applied, DecodeAppliedRecord(bytes));
  if (applied.layout != ValueLayout::kInline) return true;
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<etcdserverpb::Member> members, ReadMembers(db, kv));
  if (members.empty()) return !holds_formats;
  return std::ranges::all_of(members, [](const etcdserverpb::Member& member) {
    return member.feature_level() >= kFeatureLevelOfApartValues;
  });
}

StatusOr<bool> ValueMover::Step(size_t bytes_max, AppliedRecord* applied,
                                rocksdb::WriteBatch* batch) {
  // Passing a record takes about as long as reading this many bytes.
  constexpr size_t kBytesPerRecord = 128;
  const std::string end(1, kDataKind + 1);
  const rocksdb::Slice end_slice(end);
  rocksdb::ReadOptions options;
  options.total_order_seek = true;
  options.fill_cache = false;
  options.iterate_upper_bound = &end_slice;
  const auto it = OpenIterator(db_, kv_.get(), options);
  std::string stub;
  size_t bytes = 0;
  for (it->Seek(std::max(next_, std::string(1, kDataKind))); it->Valid(); it->Next()) {
    const std::string_view key = it->key().ToStringView();
    const std::string_view record = it->value().ToStringView();
    DataRecord version;
    if (record.size() >= kApartValueBytes) {
      RAFTKV_RETURN_IF_ERROR(DecodeDataRecord(key, record, &version));
    }
    if (version.value.size() >= kApartValueBytes) {
      EncodeStub(key, version, &stub);
      RAFTKV_RETURN_IF_ERROR(FromRocksDb(batch->Put(kv_.get(), key, stub), "kv: move a value"));
      RAFTKV_RETURN_IF_ERROR(
          FromRocksDb(batch->Put(kv_.get(), ValueKeyOf(key), record), "kv: move a value"));
      moved_bytes_ += version.value.size();
      applied->layout = ValueLayout::kMixed;
    }
    bytes += kBytesPerRecord + record.size();
    if (bytes >= bytes_max) {
      next_.assign(key).push_back('\0');
      return true;
    }
  }
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(it->status(), "kv: look for large values"));
  // A store without large values keeps format 1.
  if (applied->layout == ValueLayout::kMixed) applied->layout = ValueLayout::kApart;
  Rewind();
  return false;
}

}  // namespace raftkv::store
