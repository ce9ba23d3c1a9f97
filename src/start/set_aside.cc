#include "start/set_aside.h"

#include <absl/time/time.h>

#include "common/events/events.h"
#include "datadir/markers.h"
#include "datadir/open.h"
#include "start/member_note.h"

namespace raftkv::start {
namespace {

// What a member leaves behind beside its database.
constexpr const char* kFilesOfMember[] = {
    wal::kFenceFile,          wal::kFirstStartFile,         "token-uses",
    kMemberNoteFile,          datadir::kRemovedMarker,      datadir::kDamagedMarker,
    datadir::kSoundMarker,    datadir::kRecoverRequestFile, datadir::kTakeoverRequestFile,
    datadir::kBackedUpMarker, datadir::kContradictedMarker};

std::string UnfinishedAside(const std::string& data_dir) {
  return data_dir + "/" + datadir::kSetAsidePrefix + "unfinished";
}

Status MoveAside(const std::string& data_dir, const std::string& name, rocksdb::Env* env) {
  RAFTKV_RETURN_IF_ERROR(
      store::RenameNew(data_dir + "/" + name, UnfinishedAside(data_dir) + "/" + name, env));
  return store::SyncDirectory(data_dir, env);
}

Status MoveTheRest(const std::string& data_dir, int64_t now_ms, rocksdb::Env* env) {
  const std::string unfinished = UnfinishedAside(data_dir);
  if (!datadir::PathExists(datadir::DatabasePath(unfinished), env)) {
    // A folder that is not empty stays, and is used by the next move.
    datadir::EnvOrDefault(env)->DeleteDir(unfinished).PermitUncheckedError();
    return Status::Ok();
  }
  // If somebody has put a database there since, the files are that one's.
  if (!datadir::PathExists(datadir::DatabasePath(data_dir), env)) {
    for (const char* name : kFilesOfMember) {
      if (!datadir::PathExists(data_dir + "/" + name, env)) continue;
      RAFTKV_RETURN_IF_ERROR(MoveAside(data_dir, name, env));
    }
  }
  const std::string aside =
      data_dir + "/" + datadir::kSetAsidePrefix +
      absl::FormatTime("%E4Y%m%dT%H%M%E3SZ", absl::FromUnixMillis(now_ms), absl::UTCTimeZone());
  RAFTKV_RETURN_IF_ERROR(store::RenameNew(unfinished, aside, env));
  LogEvent(EventKind::kRepair, LogLevel::kWarning,
           "the old data is now in {}; delete that when you no longer need it", aside);
  return Status::Ok();
}

Status MoveAll(const std::string& data_dir, int64_t now_ms, rocksdb::Env* env) {
  if (!datadir::PathExists(datadir::DatabasePath(data_dir), env)) {
    for (const char* name : kFilesOfMember) {
      RAFTKV_RETURN_IF_ERROR(datadir::RemoveMarker(data_dir, name, env));
    }
    return Status::Ok();
  }
  const std::string unfinished = UnfinishedAside(data_dir);
  RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(
      datadir::EnvOrDefault(env)->CreateDirIfMissing(unfinished), "making " + unfinished));
  RAFTKV_RETURN_IF_ERROR(store::SyncDirectory(data_dir, env));
  // The database goes first. Without it, a start knows that the member has lost its data.
  RAFTKV_RETURN_IF_ERROR(MoveAside(data_dir, "db", env));
  return MoveTheRest(data_dir, now_ms, env);
}

Status ExplainUnfinishedMove(const Status& moved) {
  if (moved.ok()) return moved;
  return moved.WithMessage(
      "the cluster has a new member in this one's place, or a newer backup, but the old files are "
      "not all set aside: " +
      moved.message() + ". Correct that and start the node again; it goes on from there");
}

}  // namespace

Status SetAside(const std::string& data_dir, int64_t now_ms, rocksdb::Env* env) {
  return ExplainUnfinishedMove(MoveAll(data_dir, now_ms, env));
}

Status FinishSettingAside(const std::string& data_dir, int64_t now_ms, rocksdb::Env* env) {
  if (!datadir::PathExists(UnfinishedAside(data_dir), env)) return Status::Ok();
  return ExplainUnfinishedMove(MoveTheRest(data_dir, now_ms, env));
}

}  // namespace raftkv::start
