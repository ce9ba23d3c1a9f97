#include "store/tables/unversioned_records.h"

#include <algorithm>
#include <optional>
#include <string>

#include <rocksdb/version.h>

#include "store/engine/iterator.h"
#include "store/live/live_walk.h"
#include "store/records/lease.h"
#include "store/records/mvcc.h"
#include "store/records/record_frame.h"

namespace raftkv::store {

class UnversionedRecords::Walker final : public LiveWalk {
 public:
  static constexpr size_t kRemovedRun = 128;

  Walker(const UnversionedRecords& records, const VersionVisitor& visit, size_t disk_records_max)
      : LiveWalk(records.index_, records.at_, /*wants_values=*/true, visit),
        records_(records),
        disk_records_max_(disk_records_max) {}

 private:
  static StatusOr<KeyVersion> Checked(std::string_view key, std::string_view record) {
    if (key.front() == kLeaseKind) {
      RAFTKV_RETURN_IF_ERROR(CheckRecord(key, record));
      return KeyVersion{.key = key, .value = record};
    }
    RAFTKV_RETURN_IF_ERROR(DecodeEmptyRecord(key, record));
    return KeyVersion{.key = key};
  }

  StatusOr<rocksdb::Iterator*> IteratorUpTo(std::string_view end) const {
    if (records_.db_ == nullptr) return Status(Code::kUnavailable, "the index lacks some records");
    records_.bound_ = records_.end_.assign(end);
    return records_.Iterator();
  }

  Status ScanDisk(std::string_view begin, std::string_view end) override {
    RAFTKV_ASSIGN_OR_RETURN(rocksdb::Iterator* const it, IteratorUpTo(end));
    std::string next(begin);
    for (it->Seek(next); disk_records_ < disk_records_max_; ++disk_records_) {
      if (it->Valid()) {
        RAFTKV_ASSIGN_OR_RETURN(const KeyVersion version,
                                Checked(it->key().ToStringView(), it->value().ToStringView()));
        // RocksDB hides short runs of removed records, and leases and sessions end soon. So assume some.
        CountDead(3);
        if (!Found(version)) return Status::Ok();
        next.assign(version.key).push_back('\0');
        it->Next();
        continue;
      }
      if (!it->status().IsIncomplete())
        return FromRocksDb(it->status(), "kv: read leases or sessions");
      std::string reached;
      RAFTKV_RETURN_IF_ERROR(FromRocksDb(it->GetProperty("rocksdb.iterator.internal-key", &reached),
                                         "kv: read leases or sessions"));
      next = std::max(next, reached);
      disk_records_ += kRemovedRun;
      CountDead(kRemovedRun);
      Reached(next);
      it->Seek(next);
    }
    return {Code::kCancelled, "reading leases or sessions was stopped"};
  }

  Status FindOnDisk(std::string_view key, std::optional<KeyVersion>* found) override {
    RAFTKV_ASSIGN_OR_RETURN(rocksdb::Iterator* const it, IteratorUpTo(std::string(key) + '\0'));
    it->Seek(key);
    if (!it->Valid()) return FromRocksDb(it->status(), "kv: read a lease or session");
    RAFTKV_ASSIGN_OR_RETURN(*found, Checked(key, it->value().ToStringView()));
    return Status::Ok();
  }

  Status Prepare(KeyVersion* version, const LivePiece& /*piece*/) override {
    if (version->apart_bytes == 0) return Status::Ok();
    std::optional<KeyVersion> whole;
    RAFTKV_RETURN_IF_ERROR(FindOnDisk(version->key, &whole));
    if (!whole) return BadRecord(version->key, "is missing");
    *version = *whole;
    records_.index_->LearnValue(*version, at());
    return Status::Ok();
  }

  const UnversionedRecords& records_;
  const size_t disk_records_max_;
  size_t disk_records_ = 0;
};

rocksdb::Iterator* UnversionedRecords::Iterator() const {
  if (!iterator_ && db_ != nullptr) {
    rocksdb::ReadOptions options;
    options.total_order_seek = true;
#if ROCKSDB_MAJOR >= 9
    options.auto_readahead_size = false;  // it would plan by the bound, which changes
#endif
    options.iterate_upper_bound = &bound_;
    options.max_skippable_internal_keys = Walker::kRemovedRun;
    iterator_ = OpenIterator(db_, kv_.get(), options);
  }
  return iterator_.get();
}

Status UnversionedRecords::Walk(std::string_view begin, std::string_view end, const Visitor& visit,
                                size_t disk_records_max) const {
  StatusOr<bool> goes_on = true;
  const VersionVisitor pass_on = [&](const KeyVersion& version) {
    goes_on = visit(version.key, version.value);
    return goes_on.ok() && *goes_on;
  };
  RAFTKV_RETURN_IF_ERROR(Walker(*this, pass_on, disk_records_max).Run(begin, end));
  return goes_on.status();
}

Status UnversionedRecords::ForEachLeaseKey(
    int64_t id, std::string_view first,
    const std::function<StatusOr<bool>(std::string_view)>& take) const {
  const std::string end =
      id == INT64_MAX ? std::string(1, kLeaseKeyKind + 1) : LeaseAttachmentKey(id + 1, "");
  return Walk(LeaseAttachmentKey(id, first), end,
              [&take](std::string_view key, std::string_view /*record*/) -> StatusOr<bool> {
                int64_t lease = 0;
                std::string_view user_key;
                RAFTKV_RETURN_IF_ERROR(DecodeLeaseAttachmentKey(key, &lease, &user_key));
                return take(user_key);
              });
}

}  // namespace raftkv::store
