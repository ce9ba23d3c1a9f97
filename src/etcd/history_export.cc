#include "etcd/history_export.h"

#include <utility>

#include "common/coding.h"
#include "common/crc32c.h"
#include "etcd/buckets.h"
#include "store/engine/engine_options.h"
#include "store/records/value_record.h"
#include "store/tables/bounded_iterator.h"

namespace raftkv::etcd {
namespace {

uint64_t HashOfChange(store::Revision revision, std::string_view key) {
  return ExtendCrc32c(static_cast<uint32_t>(revision.main) * 1021 + revision.sub, key);
}

}  // namespace

HistoryExport::HistoryExport(store::Engine* checkpoint, const SortRoom& room)
    : db_(checkpoint->db()),
      kv_(checkpoint->kv()),
      sorter_(std::in_place, db_->GetName() + "/sorted", room) {
  rocksdb::ReadOptions options;
  options.total_order_seek = true;
  options.fill_cache = false;
  values_ = store::OpenIterator(db_, kv_.get(), options);
}

Status HistoryExport::AddVersion(std::string_view key, std::string_view record) {
  if (!sorter_) return Status::Ok();
  store::Revision revision;
  RAFTKV_RETURN_IF_ERROR(MakeItem(key, record, &revision));
  unmatched_ += HashOfChange(revision, version_.key());
  if (!sorter_->Add(bolt_key_, item_).ok()) sorter_.reset();
  return Status::Ok();
}

Status HistoryExport::AddChange(std::string_view key, std::string_view record) {
  store::Revision revision;
  store::RevisionRecord change;
  RAFTKV_RETURN_IF_ERROR(store::DecodeRevisionKey(key, &revision));
  RAFTKV_RETURN_IF_ERROR(store::DecodeRevisionRecord(key, record, &change));
  unmatched_ -= HashOfChange(revision, change.user_key);
  return Status::Ok();
}

// An item is a varint, and then a KeyValue. The varint is 0, or the size of a large value, which the
// sub-revision then follows. Such a value is read when its turn comes. Blob files are roughly in the
// order of revisions anyway.
Status HistoryExport::MakeItem(std::string_view data_key, std::string_view record,
                               store::Revision* revision) {
  store::DataRecord data;
  size_t apart_bytes = 0;
  RAFTKV_RETURN_IF_ERROR(store::DecodeDataKey(data_key, version_.mutable_key(), revision));
  RAFTKV_RETURN_IF_ERROR(store::DecodeVersionOrStub(data_key, record, &data, &apart_bytes));
  version_.set_create_revision(data.create_revision);
  version_.set_mod_revision(data.tombstone ? 0 : revision->main);
  version_.set_version(data.version);
  version_.set_lease(data.lease);
  version_.mutable_value()->assign(data.value);
  bolt_key_.clear();
  AppendRevision(&bolt_key_, revision->main, revision->sub);
  if (data.tombstone) bolt_key_.push_back(kDeletionMark);
  const bool is_large = apart_bytes >= store::kLargeValueBytes || (apart_bytes != 0 && !sorter_);
  item_.clear();
  AppendVarint(&item_, is_large ? apart_bytes : 0);
  if (is_large) {
    AppendVarint(&item_, revision->sub);
    is_at_last_value_ = false;
  } else if (apart_bytes != 0) {
    RAFTKV_RETURN_IF_ERROR(LoadValue(data_key, apart_bytes, /*may_be_next=*/true));
  }
  (void)version_.AppendToString(&item_);
  return Status::Ok();
}

// Sets the value of `version_`. Stubs and values are in the same order, so a step often finds it.
Status HistoryExport::LoadValue(std::string_view data_key, size_t bytes, bool may_be_next) {
  const std::string key = store::ValueKeyOf(data_key);
  if (may_be_next) is_at_last_value_ ? values_->Next() : values_->Seek(key);
  is_at_last_value_ = may_be_next && values_->Valid() && values_->key() == key;
  if (!is_at_last_value_) RAFTKV_RETURN_IF_ERROR(Get(key, &bytes_));
  const std::string_view record = is_at_last_value_ ? values_->value().ToStringView() : bytes_;
  RAFTKV_ASSIGN_OR_RETURN(*version_.mutable_value(),
                          store::DecodeApartValue(data_key, record, bytes));
  return Status::Ok();
}

Status HistoryExport::Get(const std::string& key, std::string* record) const {
  const rocksdb::Status status = db_->Get({}, kv_.get(), key, record);
  if (!status.IsNotFound()) return store::FromRocksDb(status, "reading a snapshot");
  return {Code::kCorruption,
          "snapshot: records are missing: \"" + store::Printable(key) + "\" is one"};
}

Status HistoryExport::Write(bool reads_values, BoltWriter* out) {
  if (sorter_ && unmatched_ != 0)
    sorter_.reset();  // the other way names the record that is missing
  const auto write = [&](std::string_view bolt_key, std::string_view item) {
    return WriteItem(bolt_key, item, reads_values, out);
  };
  RAFTKV_RETURN_IF_ERROR(sorter_ ? sorter_->ForEach(write) : WriteByIndex(reads_values, out));
  return out->EndBucket(kKeyBucket);
}

Status HistoryExport::WriteByIndex(bool reads_values, BoltWriter* out) {
  const store::BoundedIterator it(db_, kv_.get(), std::string(1, store::kRevisionKind + 1));
  std::string record;
  for (it->Seek(std::string(1, store::kRevisionKind)); it->Valid(); it->Next()) {
    const std::string_view key = it->key().ToStringView();
    store::Revision revision;
    store::RevisionRecord change;
    RAFTKV_RETURN_IF_ERROR(store::DecodeRevisionKey(key, &revision));
    RAFTKV_RETURN_IF_ERROR(store::DecodeRevisionRecord(key, it->value().ToStringView(), &change));
    const std::string data_key = store::DataKey(change.user_key, revision);
    RAFTKV_RETURN_IF_ERROR(Get(data_key, &record));
    RAFTKV_RETURN_IF_ERROR(MakeItem(data_key, record, &revision));
    RAFTKV_RETURN_IF_ERROR(WriteItem(bolt_key_, item_, reads_values, out));
  }
  return store::FromRocksDb(it->status(), "reading a snapshot");
}

Status HistoryExport::WriteItem(std::string_view bolt_key, std::string_view item, bool reads_values,
                                BoltWriter* out) {
  uint64_t bytes = 0;
  uint64_t sub = 0;
  if (ConsumeVarint(&item, &bytes) && bytes == 0) return out->Add(bolt_key, item);
  if (!ConsumeVarint(&item, &sub) ||
      !version_.ParseFromArray(item.data(), static_cast<int>(item.size()))) {
    return {Code::kInternal, "a sorted version is malformed"};
  }
  if (reads_values) {
    const store::Revision revision{version_.mod_revision(), static_cast<uint32_t>(sub)};
    RAFTKV_RETURN_IF_ERROR(
        LoadValue(store::DataKey(version_.key(), revision), bytes, /*may_be_next=*/false));
  } else {
    version_.mutable_value()->resize(bytes);
  }
  (void)version_.SerializeToString(&bytes_);
  return out->Add(bolt_key, bytes_);
}

}  // namespace raftkv::etcd
