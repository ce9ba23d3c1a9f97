#include "start/set_aside.h"

#include <absl/time/time.h>

#include <algorithm>

#include "common/events/events.h"
#include "datadir/file_names.h"
#include "datadir/open.h"
#include "wal/first_start.h"

namespace raftkv::start {
namespace {

// What a member leaves behind beside its database.
constexpr const char* kFilesOfMember[] = {wal::kFenceFile, wal::kFirstStartFile, "token-uses"};

// The rest of the record is about the directory, and stays.
void ForgetMember(datadir::StartRecord* record) {
  record->clear_removal();
  record->clear_damage();
  record->clear_is_sound();
  record->clear_is_contradicted();
  record->clear_member_note();
  record->clear_seen_series();
  record->clear_go_on_alone();
  record->clear_about_backup();
  record->clear_rivals();
}

std::string UnfinishedAside(const AsideMove& move) {
  return move.data_dir + "/" + datadir::kSetAsidePrefix + "unfinished";
}

Status MoveAside(const AsideMove& move, const std::string& name) {
  RAFTKV_RETURN_IF_ERROR(
      store::RenameNew(move.data_dir + "/" + name, UnfinishedAside(move) + "/" + name, move.env));
  return store::SyncDirectory(move.data_dir, move.env);
}

std::optional<raftkvpb::LostWrites> LostWritesIn(const std::string& folder, rocksdb::Env* env) {
  const StatusOr<datadir::StartRecord> record = datadir::ReadStartRecord(folder, env);
  return record.ok() && record->has_lost() ? std::optional(record->lost()) : std::nullopt;
}

void Announce(const std::string& folder, const std::optional<raftkvpb::LostWrites>& lost) {
  std::string advice = "the cluster has all its acknowledged writes, so you can delete it";
  if (!lost) {
    advice = "it may have the only copy of some writes, which raftkv-dump can read";
  } else if (lost->count() > 0 || lost->is_log_cut()) {
    advice = fmt::format(
        "it has the only copy of {}{} writes, which this lists: raftkv-dump log {} --from {}",
        lost->is_log_cut() ? "at least " : "", lost->count(), folder, lost->from_index());
  }
  LogEvent(EventKind::kRepair, LogLevel::kWarning, "the old data is now in {}; {}", folder, advice);
}

Status MoveTheRest(const AsideMove& move) {
  const std::string unfinished = UnfinishedAside(move);
  if (!datadir::PathExists(datadir::DatabasePath(unfinished), move.env)) {
    // A folder with other files stays, and is used by the next move.
    RAFTKV_RETURN_IF_ERROR(
        datadir::RemoveSmallFile(unfinished, datadir::kStartRecordFile, move.env));
    datadir::EnvOrDefault(move.env)->DeleteDir(unfinished).PermitUncheckedError();
    return Status::Ok();
  }
  // If somebody has put a database there since, the files are that one's.
  if (!datadir::PathExists(datadir::DatabasePath(move.data_dir), move.env)) {
    for (const char* name : kFilesOfMember) {
      if (!datadir::PathExists(move.data_dir + "/" + name, move.env)) continue;
      RAFTKV_RETURN_IF_ERROR(MoveAside(move, name));
    }
    RAFTKV_RETURN_IF_ERROR(move.record->Update(ForgetMember));
  }
  const std::string aside =
      move.data_dir + "/" + datadir::kSetAsidePrefix +
      absl::FormatTime("%E4Y%m%dT%H%M%E3SZ", absl::FromUnixMillis(move.now_ms),
                       absl::UTCTimeZone());
  RAFTKV_RETURN_IF_ERROR(store::RenameNew(unfinished, aside, move.env));
  Announce(aside, LostWritesIn(aside, move.env));
  return Status::Ok();
}

Status MoveAll(const AsideMove& move, const std::optional<raftkvpb::LostWrites>& lost) {
  if (!datadir::PathExists(datadir::DatabasePath(move.data_dir), move.env)) {
    for (const char* name : kFilesOfMember) {
      RAFTKV_RETURN_IF_ERROR(datadir::RemoveSmallFile(move.data_dir, name, move.env));
    }
    return move.record->Update(ForgetMember);
  }
  const std::string unfinished = UnfinishedAside(move);
  RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(
      datadir::EnvOrDefault(move.env)->CreateDirIfMissing(unfinished), "making " + unfinished));
  RAFTKV_RETURN_IF_ERROR(store::SyncDirectory(move.data_dir, move.env));
  datadir::StartRecord record = move.record->Get();
  record.clear_replacement();
  if (lost) *record.mutable_lost() = *lost;
  RAFTKV_RETURN_IF_ERROR(datadir::WriteStartRecord(unfinished, record, move.env));
  // The database goes first. Without it, a start knows that the member has lost its data.
  RAFTKV_RETURN_IF_ERROR(MoveAside(move, "db"));
  return MoveTheRest(move);
}

Status ExplainUnfinishedMove(const Status& moved) {
  if (moved.ok()) return moved;
  return moved.WithMessage(
      "the cluster has a new member in this one's place, or a newer backup, but the old files are "
      "not all set aside: " +
      moved.message() + ". Correct that and start the node again; it goes on from there");
}

}  // namespace

Status SetAside(const AsideMove& move, const std::optional<raftkvpb::LostWrites>& lost) {
  return ExplainUnfinishedMove(MoveAll(move, lost));
}

Status FinishSettingAside(const AsideMove& move) {
  if (!datadir::PathExists(UnfinishedAside(move), move.env)) return Status::Ok();
  return ExplainUnfinishedMove(MoveTheRest(move));
}

std::vector<AsideFolder> ListSetAside(const std::string& data_dir, rocksdb::Env* env) {
  std::vector<std::string> names;
  datadir::EnvOrDefault(env)->GetChildren(data_dir, &names).PermitUncheckedError();
  std::ranges::sort(names);
  std::vector<AsideFolder> folders;
  for (const std::string& name : names) {
    if (!name.starts_with(datadir::kSetAsidePrefix)) continue;
    AsideFolder& folder = folders.emplace_back(data_dir + "/" + name);
    folder.lost = LostWritesIn(folder.path, env);
    std::vector<rocksdb::Env::FileAttributes> files;
    datadir::EnvOrDefault(env)
        ->GetChildrenFileAttributes(datadir::DatabasePath(folder.path), &files)
        .PermitUncheckedError();
    for (const auto& file : files) folder.bytes += file.size_bytes;
  }
  return folders;
}

}  // namespace raftkv::start
