#include "store/snapshot/snapshot_sink.h"

#include <utility>

#include "store/engine/engine.h"
#include "store/engine/engine_options.h"
#include "store/files/engine_files.h"

namespace raftkv::store {
namespace {

constexpr uint64_t kTableBytes = 64 << 20;

}  // namespace

SnapshotSink::SnapshotSink(std::string directory, std::optional<uint64_t> id, Filter filter,
                           rocksdb::Env* env)
    : directory_(std::move(directory)),
      filter_(std::move(filter)),
      env_(env),
      table_options_(StagedTableOptions(env)),
      check_(id) {}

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
  RAFTKV_RETURN_IF_ERROR(CloseTable());
  RAFTKV_RETURN_IF_ERROR(SyncDirectory(directory_, env_));
  return tables_;
}

Status SnapshotSink::Write(std::string_view key, std::string_view record) {
  std::optional<std::string> replacement;
  if (filter_ && !filter_(key, record, &replacement)) return Status::Ok();
  if (!table_) {
    table_ = std::make_unique<rocksdb::SstFileWriter>(rocksdb::EnvOptions(), table_options_);
    const std::string path = directory_ + "/" + std::to_string(tables_.size()) + ".sst";
    RAFTKV_RETURN_IF_ERROR(FromRocksDb(table_->Open(path), "making the table " + path));
    tables_.push_back(path);
  }
  const std::string_view value = replacement ? std::string_view(*replacement) : record;
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(table_->Put(key, value), "writing " + tables_.back()));
  return table_->FileSize() >= kTableBytes ? CloseTable() : Status::Ok();
}

// RocksDB syncs the file here.
Status SnapshotSink::CloseTable() {
  if (!table_) return Status::Ok();
  const Status status = FromRocksDb(table_->Finish(), "writing " + tables_.back());
  table_.reset();
  return status;
}

}  // namespace raftkv::store
