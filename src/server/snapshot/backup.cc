#include "server/snapshot/backup.h"

#include <memory>
#include <vector>

#include "common/log.h"
#include "common/random_id.h"
#include "datadir/small_files.h"
#include "etcd/export.h"
#include "replay/replay.h"
#include "replay/scratch_state.h"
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

// Checks the commands in the log of a checkpoint that it has not applied, and returns their size in
// bytes.
StatusOr<uint64_t> CheckUnappliedEntries(const store::EngineOptions& checkpoint) {
  RAFTKV_ASSIGN_OR_RETURN(const auto engine, store::Engine::OpenReadOnly(checkpoint));
  RAFTKV_ASSIGN_OR_RETURN(const auto state, store::KvStore::Open(engine.get()));
  const Index applied = state->applied().position.index;
  uint64_t bytes = 0;
  Status allowed = Status::Ok();
  const auto on_command = [&](LogPosition position, std::string_view command) {
    if (position.index <= applied || !allowed.ok()) return;
    bytes += command.size();
    allowed = CheckMayApplyUnconfirmed(command);
  };
  RAFTKV_RETURN_IF_ERROR(wal::LogStore(engine.get()).Recover({}, on_command).status());
  RAFTKV_RETURN_IF_ERROR(allowed);
  return bytes;
}

Status CheckRoomToApply(store::Engine* engine, uint64_t entry_bytes) {
  const uint64_t needed = 4 * entry_bytes + (16 << 20);
  if (const auto free = engine->FreeBytes(); !free.ok() || *free >= needed) return Status::Ok();
  return {Code::kResourceExhausted,
          "raftkv: this member reaches no majority, and needs " + std::to_string(needed >> 20) +
              " MiB of free disk space to back up the end of its log; make room"};
}

// Applies all entries of a database's log, and flushes the result.
Status ApplyWholeLog(const store::EngineOptions& database) {
  replay::ScratchState state;
  RAFTKV_RETURN_IF_ERROR(state.Open(database));
  wal::LogStore log(state.engine());
  RAFTKV_ASSIGN_OR_RETURN(const wal::RecoveredLog found, log.Recover());
  const Index first = state.kv()->applied().position.index + 1;
  RAFTKV_RETURN_IF_ERROR(replay::ApplyLog(log, {.last = found.last}, state.kv()).status());
  if (first <= found.last) {
    LogWarning("a backup includes entries that no majority has confirmed, index={}..{}",
               first.value(), found.last.value());
  }
  return state.engine()->FlushAll();
}

Status ReadAllData(const store::EngineOptions& checkpoint) {
  RAFTKV_ASSIGN_OR_RETURN(const auto source, OpenCheckpointSource(checkpoint, RandomId()));
  return store::WriteSnapshotFile(source.get(), [](std::string_view) { return Status::Ok(); });
}

// Returns a database that has applied the whole log of `checkpoint`.
StatusOr<store::EngineOptions> WithWholeLog(store::Engine* engine,
                                            const store::EngineOptions& checkpoint) {
  RAFTKV_ASSIGN_OR_RETURN(const uint64_t entry_bytes, CheckUnappliedEntries(checkpoint));
  if (entry_bytes == 0) return checkpoint;
  RAFTKV_RETURN_IF_ERROR(CheckRoomToApply(engine, entry_bytes));
  // Applying an entry to damaged data would end the process, so read all of the data first. A
  // member that has never applied anything has none.
  Status intact = ReadAllData(checkpoint);
  if (!intact.ok() && intact.code() != Code::kFailedPrecondition) return intact;
  // The checkpoint shares WAL files with the running node, so it must never be opened to write.
  store::EngineOptions copy = CheckpointOptions(*engine, checkpoint.path + "/whole-log");
  RAFTKV_RETURN_IF_ERROR(store::CopyDatabase(checkpoint.path, copy.path));
  RAFTKV_RETURN_IF_ERROR(ApplyWholeLog(copy));
  return copy;
}

// Returns whether this program gives that name to checkpoints; RocksDB adds .tmp while it makes one.
bool IsCheckpoint(std::string_view name) {
  if (name.ends_with(".tmp")) name.remove_suffix(4);
  if (name == kOutgoingSnapshotFolder) return true;
  if (!name.starts_with(kBackupDirectoryPrefix)) return false;
  name.remove_prefix(kBackupDirectoryPrefix.size());
  // The number is a random id. A shorter one may be the date of a copy that an operator has made.
  return name.size() >= kBackupIdDigitsMin &&
         name.find_first_not_of("0123456789") == std::string_view::npos;
}

}  // namespace

Status RemoveCheckpoints(const std::string& data_dir, rocksdb::Env* env) {
  rocksdb::Env* const files = datadir::EnvOrDefault(env);
  std::vector<std::string> names;
  files->GetChildren(data_dir, &names).PermitUncheckedError();
  for (const std::string& name : names) {
    const std::string path = data_dir + "/" + name;
    bool is_folder = false;
    if (IsCheckpoint(name) && files->IsDirectory(path, &is_folder).ok() && is_folder) {
      RAFTKV_RETURN_IF_ERROR(store::RemoveTree(path, env));
    }
  }
  return Status::Ok();
}

StatusOr<std::unique_ptr<Backup>> Backup::Take(store::Engine* engine, const std::string& data_dir,
                                               BackupScope scope, BackupFormat format,
                                               const MemoryBudget& memory) {
  const uint64_t id = RandomId() | uint64_t{1} << 62;  // has more than kBackupIdDigitsMin digits
  std::unique_ptr<Backup> backup(
      new Backup(id, data_dir + "/" + std::string(kBackupDirectoryPrefix) + std::to_string(id),
                 engine->env()));
  RAFTKV_RETURN_IF_ERROR(engine->MakeCheckpoint(backup->path_));
  store::EngineOptions database = CheckpointOptions(*engine, backup->path_);
  if (scope == BackupScope::kWholeLog) {
    RAFTKV_ASSIGN_OR_RETURN(database, WithWholeLog(engine, database));
  }
  if (format == BackupFormat::kEtcd) {
    // Large values are read in the order of their revisions.
    database.block_cache_bytes = memory.ForBuffer(32 << 20);
    // With less, there would be so many sorted runs that merging them takes more than it saves.
    backup->sort_room_.memory_bytes =
        std::max<size_t>(memory.ForBuffer(backup->sort_room_.memory_bytes), 12 << 20);
    // Far from the alarm, because clients go on writing.
    backup->sort_room_.has_disk_for = [engine](uint64_t bytes) {
      const StatusOr<uint64_t> free = engine->FreeBytes();
      return free.ok() && *free >= bytes + 2 * engine->reserve_bytes() + (uint64_t{1} << 30);
    };
    RAFTKV_ASSIGN_OR_RETURN(backup->exported_, store::Engine::OpenReadOnly(database));
    return backup;
  }
  RAFTKV_ASSIGN_OR_RETURN(backup->source_, OpenCheckpointSource(database, id));
  const bool is_quick = format == BackupFormat::kRaftkvQuick;
  backup->writer_.emplace(backup->source_.get(),
                          is_quick ? store::DigestKind::kQuick : store::DigestKind::kSha256);
  return backup;
}

Status Backup::WriteFrom(uint64_t chunk, const WriteBackupPiece& write,
                         const std::function<void(uint64_t)>& on_size) {
  if (exported_ != nullptr) return etcd::Export(exported_.get(), write, on_size, sort_room_);
  return writer_->WriteFrom(chunk, write);
}

Backup::~Backup() {
  exported_.reset();
  writer_.reset();
  source_.reset();
  const Status removed = store::RemoveTree(path_, env_);
  if (!removed.ok()) LogError("{}", removed.message());
}

}  // namespace raftkv::server
