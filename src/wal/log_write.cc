#include "wal/log_write.h"

#include "common/progress/work_meter.h"

namespace raftkv::wal {
namespace {

// A larger batch gives its memory back once it is written.
constexpr size_t kBatchBytesKept = 4 << 20;

Status Named(const Status& status, const char* what) {
  if (status.ok()) return status;
  return status.WithMessage(std::string(what) + " the Raft log failed: " + status.message());
}

}  // namespace

Status WriteToLog(store::Engine* engine, LogStore* log, Fence* fence,
                  std::span<const raft::AppendTask> tasks, rocksdb::WriteBatch* batch,
                  const std::function<rocksdb::Status()>& sync) {
  batch->Clear();
  for (const raft::AppendTask& task : tasks) {
    RAFTKV_RETURN_IF_ERROR(Named(log->AddToBatch(task, batch), "preparing a write to"));
  }
  const raft::AppendTask& newest = tasks.back();
  if (fence != nullptr) {
    const MeteredIo io;
    const HardState& now = log->hard_state();
    RAFTKV_RETURN_IF_ERROR(
        Named(fence->Cover(now.term, now.vote, newest.last, newest.owed), "guarding"));
  }
  // Every earlier batch was synced before this one was looked at.
  if (batch->Count() == 0) return Status::Ok();
  // Not sync=true: writes to kv would then wait behind the sync (13 ms at the median when a sync
  // takes 20). A separate SyncWAL keeps nobody waiting but this thread.
  rocksdb::WriteOptions write;
  write.sync = false;
  write.disableWAL = false;
  RAFTKV_RETURN_IF_ERROR(
      Named(store::FromRocksDb(engine->db()->Write(write, batch), "write"), "writing to"));
  if (batch->GetDataSize() > kBatchBytesKept) *batch = rocksdb::WriteBatch();
  const MeteredIo io;
  RAFTKV_RETURN_IF_ERROR(Named(store::FromRocksDb(sync(), "sync"), "syncing"));
  return fence == nullptr ? Status::Ok() : Named(fence->Note(newest.last), "guarding");
}

}  // namespace raftkv::wal
