#include "server/snapshot/backup.h"

#include <memory>

#include "common/log.h"
#include "common/random_id.h"
#include "replay/replay.h"
#include "server/snapshot/snapshot_store.h"
#include "store/files/database_copy.h"
#include "store/files/engine_files.h"
#include "store/kv_store.h"
#include "store/records/command.h"
#include "store/snapshot/snapshot_file.h"
#include "wal/log_store.h"

namespace raftkv::server {
namespace {

Status CheckMayApplyUnconfirmed(std::string_view payload) {
  // Applying a command of a newer version would end the process.
  RAFTKV_ASSIGN_OR_RETURN(const store::Command command, store::DecodeCommand(payload));
  if (command.type != store::CommandType::kAuth) return Status::Ok();
  return {Code::kFailedPrecondition,
          "raftkv: this member reaches no majority, and its log ends with a change of users or "
          "roles; ask another member, or stop this one and use 'raftkv-dump replay --to last'"};
}

// Checks the commands in the log of the checkpoint at `path` that it has not applied, and returns
// their size in bytes.
StatusOr<uint64_t> CheckUnappliedEntries(const std::string& path) {
  RAFTKV_ASSIGN_OR_RETURN(const auto engine, store::Engine::OpenReadOnly(CheckpointOptions(path)));
  RAFTKV_ASSIGN_OR_RETURN(const auto state, store::KvStore::Open(engine.get()));
  const Index applied = state->applied().position.index;
  uint64_t bytes = 0;
  Status allowed = Status::Ok();
  const auto on_command = [&](Index index, std::string_view command) {
    if (index <= applied || !allowed.ok()) return;
    bytes += command.size();
    allowed = CheckMayApplyUnconfirmed(command);
  };
  RAFTKV_RETURN_IF_ERROR(wal::LogStore(engine.get()).Recover({}, on_command).status());
  RAFTKV_RETURN_IF_ERROR(allowed);
  return bytes;
}

Status CheckRoomToApply(store::Engine* engine, const std::string& path, uint64_t entry_bytes) {
  const uint64_t needed = 4 * entry_bytes + (16 << 20);
  uint64_t free_bytes = 0;
  if (!engine->db()->GetEnv()->GetFreeSpace(path, &free_bytes).ok() || free_bytes >= needed) {
    return Status::Ok();
  }
  return {Code::kResourceExhausted,
          "raftkv: this member reaches no majority, and needs " + std::to_string(needed >> 20) +
              " MiB of free disk space to back up the end of its log; make room"};
}

// Applies all entries of the log in the database at `path`, and flushes the result.
Status ApplyWholeLog(const std::string& path) {
  RAFTKV_ASSIGN_OR_RETURN(const auto engine, store::Engine::Open(CheckpointOptions(path)));
  RAFTKV_ASSIGN_OR_RETURN(const auto state, store::KvStore::Open(engine.get()));
  wal::LogStore log(engine.get());
  RAFTKV_ASSIGN_OR_RETURN(const wal::RecoveredLog found, log.Recover());
  const Index first = state->applied().position.index + 1;
  RAFTKV_RETURN_IF_ERROR(replay::ApplyLog(log, {.last = found.last}, state.get()).status());
  if (first <= found.last) {
    LogWarning("a backup includes entries that no majority has confirmed, index={}..{}",
               first.value(), found.last.value());
  }
  return engine->FlushAll();
}

Status WriteState(const std::string& path, uint64_t id, const WriteBackupPiece& write) {
  RAFTKV_ASSIGN_OR_RETURN(const auto source, OpenCheckpointSource(path, id));
  return store::WriteSnapshotFile(source.get(), write);
}

Status WriteWholeLog(store::Engine* engine, const std::string& path, uint64_t id,
                     const WriteBackupPiece& write) {
  RAFTKV_ASSIGN_OR_RETURN(const uint64_t entry_bytes, CheckUnappliedEntries(path));
  if (entry_bytes == 0) return WriteState(path, id, write);
  RAFTKV_RETURN_IF_ERROR(CheckRoomToApply(engine, path, entry_bytes));
  // Applying an entry to damaged data would end the process, so read all of the data first. A
  // member that has never applied anything has none.
  Status intact = WriteState(path, id, [](std::string_view) { return Status::Ok(); });
  if (!intact.ok() && intact.code() != Code::kFailedPrecondition) return intact;
  // The checkpoint shares WAL files with the running node, so it must never be opened to write.
  const std::string copy = path + "/whole-log";
  RAFTKV_RETURN_IF_ERROR(store::CopyDatabase(path, copy));
  RAFTKV_RETURN_IF_ERROR(ApplyWholeLog(copy));
  return WriteState(copy, id, write);
}

}  // namespace

Status WriteBackup(store::Engine* engine, const std::string& data_dir, BackupScope scope,
                   const WriteBackupPiece& write) {
  const uint64_t id = RandomId();
  const std::string path =
      data_dir + "/" + std::string(kBackupDirectoryPrefix) + std::to_string(id);
  RAFTKV_RETURN_IF_ERROR(engine->MakeCheckpoint(path));
  Status status = scope == BackupScope::kApplied ? WriteState(path, id, write)
                                                 : WriteWholeLog(engine, path, id, write);
  const Status removed = store::RemoveTree(path);
  if (!removed.ok()) LogError("{}", removed.message());
  return status;
}

}  // namespace raftkv::server
