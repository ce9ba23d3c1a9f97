#include "store/snapshot/snapshot_sink.h"

#include <utility>

#include "store/engine/engine.h"
#include "store/engine/engine_options.h"
#include "store/files/engine_files.h"
#include "store/records/value_record.h"

namespace raftkv::store {
namespace {

constexpr uint64_t kTableBytes = 64 << 20;

}  // namespace

SnapshotSink::SnapshotSink(std::string directory, std::optional<uint64_t> id, Filter filter,
                           rocksdb::Env* env)
    : directory_(std::move(directory)), filter_(std::move(filter)), env_(env), check_(id) {}

Status SnapshotSink::Add(std::string_view chunk) {
  if (!broken_.ok()) return broken_;
  RAFTKV_RETURN_IF_ERROR(check_.Add(chunk, [this](std::string_view key, std::string_view record) {
    broken_ = Write(key, record);
    return broken_;
  }));
  bytes_ += chunk.size();
  return Status::Ok();
}

StatusOr<std::vector<std::string>> SnapshotSink::Finish() {
  RAFTKV_RETURN_IF_ERROR(broken_);
  RAFTKV_RETURN_IF_ERROR(check_.Finish());
  RAFTKV_RETURN_IF_ERROR(Close(&table_));
  RAFTKV_RETURN_IF_ERROR(Close(&values_));
  RAFTKV_RETURN_IF_ERROR(SyncDirectory(directory_, env_));
  return tables_;
}

Status SnapshotSink::Write(std::string_view key, std::string_view record) {
  std::optional<std::string> replacement;
  if (filter_ && !filter_(key, record, &replacement)) return Status::Ok();
  if (replacement) record = *replacement;
  if (key.starts_with(kDataKind)) return WriteVersion(key, record);
  if (key == AppliedKey()) {
    RAFTKV_ASSIGN_OR_RETURN(AppliedRecord applied, DecodeAppliedRecord(record));
    applied.layout = ValueLayout::kApart;
    return Put(key, EncodeAppliedRecord(applied), &table_);
  }
  // No table may reach across the values, which have tables of their own.
  if (key >= std::string(1, kValueKind) && !std::exchange(is_behind_values_, true)) {
    RAFTKV_RETURN_IF_ERROR(Close(&table_));
  }
  return Put(key, record, &table_);
}

Status SnapshotSink::WriteVersion(std::string_view key, std::string_view record) {
  DataRecord version;
  if (record.size() >= kApartValueBytes) {
    RAFTKV_RETURN_IF_ERROR(DecodeCheckedDataRecord(key, record, &version));
  }
  if (version.value.size() < kApartValueBytes) return Put(key, record, &table_);
  std::string stub;
  EncodeStub(key, version, &stub);
  RAFTKV_RETURN_IF_ERROR(Put(key, stub, &table_));
  return Put(ValueKeyOf(key), record, &values_);
}

Status SnapshotSink::Put(std::string_view key, std::string_view record, Table* table) {
  if (!*table) {
    // Neighbouring keys mostly have values of a similar size.
    const rocksdb::Options options = StagedTableOptions(env_, record.size() >= kLargeValueBytes);
    *table = std::make_unique<rocksdb::SstFileWriter>(rocksdb::EnvOptions(options), options);
    const std::string path = directory_ + "/" + std::to_string(tables_.size()) + ".sst";
    RAFTKV_RETURN_IF_ERROR(FromRocksDb((*table)->Open(path), "making the table " + path));
    tables_.push_back(path);
  }
  const rocksdb::Status status = (*table)->Put(key, record);
  if (!status.ok()) return FromRocksDb(status, "writing a table in " + directory_);
  return (*table)->FileSize() >= kTableBytes ? Close(table) : Status::Ok();
}

// RocksDB syncs the file here.
Status SnapshotSink::Close(Table* table) {
  if (!*table) return Status::Ok();
  return FromRocksDb(std::exchange(*table, nullptr)->Finish(), "writing a table in " + directory_);
}

}  // namespace raftkv::store
