#include "server/api/maintenance_api.h"

#include <algorithm>
#include <utility>

#include "common/etcd_errors.h"
#include "common/events/events.h"
#include "server/admission/field_checks.h"
#include "store/engine/state_size.h"

namespace raftkv::server {
namespace {

// How long a backup waits for a majority: long enough for an election that is under way.
constexpr int kBackupElectionTimeouts = 3;

// etcd's storage version is its own version with the patch number 0, and tools compare the two. So
// ours follows the API version. It says nothing about raftkv's files.
std::string StorageVersion(std::string_view api) {
  return std::string(api.substr(0, api.rfind('.'))) + ".0";
}

}  // namespace

MaintenanceApi::MaintenanceApi(const Parts& parts, MaintenanceWork work,
                               std::chrono::milliseconds ready_timeout)
    : parts_(parts),
      work_(std::move(work)),
      ready_timeout_(ready_timeout),
      backups_(Places::kBackups, &parts.path->admission()->refusals()),
      defragmentations_(Places::kDefragmentations, &parts.path->admission()->refusals()),
      hashes_(Places::kHashes, &parts.path->admission()->refusals()) {}

void MaintenanceApi::MeasureSize() const {
  const store::StateSize size = store::MeasureState(parts_.engine);
  db_bytes_ = size.Bytes();
  db_bytes_in_use_ = size.BytesInUse();
}

etcdserverpb::StatusResponse MaintenanceApi::NodeStatus() const {
  const RaftStatus raft = parts_.raft_loop->status();
  etcdserverpb::StatusResponse response;
  parts_.path->FillCurrentHeader(response.mutable_header());
  response.set_version(parts_.etcd_version);
  response.set_storageversion(StorageVersion(response.version()));
  response.mutable_downgradeinfo();  // etcd sends it even if there is no downgrade
  const Health verdict = health();
  if (!verdict.hangs()) MeasureSize();
  response.set_dbsize(static_cast<int64_t>(db_bytes_));
  response.set_dbsizeinuse(std::min(response.dbsize(), static_cast<int64_t>(db_bytes_in_use_)));
  response.set_dbsizequota(static_cast<int64_t>(work_.size_limit(db_bytes_)));
  response.set_leader(raft.leader.value());
  response.set_raftindex(raft.commit.value());
  response.set_raftterm(raft.term.value());
  response.set_raftappliedindex(parts_.store->applied().position.index.value());
  response.set_islearner(!parts_.raft_loop->votes());
  if (raft.leader.none()) response.add_errors("etcdserver: no leader");
  if (verdict.is_stuck()) response.add_errors(ErrorFor(verdict).message());
  for (const etcdserverpb::AlarmMember& alarm : parts_.store->Alarms()) {
    // etcd's notation of an alarm, as its clients print it.
    response.add_errors("memberID:" + std::to_string(alarm.memberid()) +
                        " alarm:" + etcdserverpb::AlarmType_Name(alarm.alarm()));
  }
  return response;
}

void MaintenanceApi::Status(etcdserverpb::StatusRequest /*request*/,
                            const RequestContext& /*context*/,
                            Done<etcdserverpb::StatusResponse> done) {
  // It looks at the files on disk.
  StatusThreads()->Post(
      [this, done = std::move(done)] { done(raftkv::Status::Ok(), NodeStatus()); });
}

void MaintenanceApi::Alarm(etcdserverpb::AlarmRequest request, const RequestContext& context,
                           Done<etcdserverpb::AlarmResponse> done) {
  if (raftkv::Status status = CheckFields(request, parts_.store->Alarms()); !status.ok())
    return done(std::move(status), {});
  if (request.action() != etcdserverpb::AlarmRequest::GET) {
    parts_.path->Submit(store::CommandType::kAlarm, request, context, std::move(done));
    return;
  }
  const auto list = [this, request, done = std::move(done)](raftkv::Status status) {
    etcdserverpb::AlarmResponse response;
    parts_.path->FillCurrentHeader(response.mutable_header());
    for (etcdserverpb::AlarmMember& alarm : parts_.store->Alarms()) {
      if (AsksForAlarm(request, alarm)) *response.add_alarms() = std::move(alarm);
    }
    done(std::move(status), std::move(response));
  };
  parts_.raft_loop->ReadBarrier(list, {}, {Claim::kVital}, ReadNeeds::kSettings);
}

void MaintenanceApi::MoveLeader(etcdserverpb::MoveLeaderRequest request,
                                const RequestContext& /*context*/,
                                Done<etcdserverpb::MoveLeaderResponse> done) {
  const NodeId target(request.targetid());
  const RaftStatus raft = parts_.raft_loop->status();
  // Asked first, as etcd does: only the leader answers about targets.
  if (raft.role != raft::Role::kLeader) return done(ErrNotLeader(), {});
  if (raft.membership == nullptr || !raft.membership->Contains(target))
    return done(ErrBadLeaderTransferee(), {});
  parts_.raft_loop->TransferLeadership(target,
                                       [this, done = std::move(done)](raftkv::Status status) {
                                         etcdserverpb::MoveLeaderResponse response;
                                         parts_.path->FillHeader(response.mutable_header());
                                         done(std::move(status), std::move(response));
                                       });
}

// The work outlives a client whose deadline passes.
void MaintenanceApi::Defragment(etcdserverpb::DefragmentRequest /*request*/,
                                const RequestContext& context,
                                Done<etcdserverpb::DefragmentResponse> done) {
  const Holder holder = context.holder();
  if (const raftkv::Status room = defragmentations_.Enter(holder); !room.ok())
    return done(room, {});
  parts_.admin->Post([this, holder, deadline = context.deadline, done = std::move(done)] {
    const raftkv::Status status =
        work_.defragment([deadline] { return std::chrono::system_clock::now() > deadline; });
    defragmentations_.Leave(holder);
    if (!status.ok())
      LogEvent(EventKind::kStorage, LogLevel::kWarning, "defragmentation: {}", status.message());
    etcdserverpb::DefragmentResponse response;
    parts_.path->FillHeader(response.mutable_header());
    done(status, std::move(response));
  });
}

void MaintenanceApi::HashAt(int64_t revision, Holder holder, Done<store::KvStore::Hash> done) {
  if (const raftkv::Status room = hashes_.Enter(holder); !room.ok()) return done(room, {});
  parts_.background->Post([this, holder, revision, done = std::move(done)] {
    StatusOr<store::KvStore::Hash> hash =
        parts_.store->HashAt(revision, [this] { return stop_hashing_.load(); });
    hashes_.Leave(holder);
    if (hash.ok()) {
      done(raftkv::Status::Ok(), *std::move(hash));
    } else {
      done(hash.status(), {});
    }
  });
}

void MaintenanceApi::Hash(etcdserverpb::HashRequest /*request*/, const RequestContext& context,
                          Done<etcdserverpb::HashResponse> done) {
  HashAt(0, context.holder(),
         [this, done = std::move(done)](raftkv::Status status, store::KvStore::Hash&& hash) {
           etcdserverpb::HashResponse response;
           parts_.path->FillHeader(response.mutable_header());
           response.mutable_header()->set_revision(hash.revision);
           response.set_hash(hash.hash);
           done(std::move(status), std::move(response));
         });
}

void MaintenanceApi::HashKV(etcdserverpb::HashKVRequest request, const RequestContext& context,
                            Done<etcdserverpb::HashKVResponse> done) {
  HashAt(request.revision(), context.holder(),
         [this, done = std::move(done)](raftkv::Status status, store::KvStore::Hash&& hash) {
           etcdserverpb::HashKVResponse response;
           parts_.path->FillCurrentHeader(response.mutable_header());
           response.set_hash(hash.hash);
           response.set_compact_revision(hash.compact_revision);
           response.set_hash_revision(hash.revision);
           done(std::move(status), std::move(response));
         });
}

void MaintenanceApi::Snapshot(const etcdserverpb::SnapshotRequest& request, Holder holder,
                              WriteSnapshotResponse write,
                              std::function<void(raftkv::Status)> done) {
  if (const raftkv::Status room = backups_.Enter(holder); !room.ok()) return done(room);
  const auto send = [this, holder, request, write = std::move(write),
                     done = std::move(done)](bool is_confirmed) {
    raftkv::Status status = parts_.store->NoteDamage(SendBackup(request, is_confirmed, write));
    backups_.Leave(holder);
    parts_.path->admission()->NoteIfNoSpace(status);
    if (!status.ok())
      LogEvent(EventKind::kBackup, LogLevel::kWarning, "a backup was not finished: {}",
               status.message());
    done(std::move(status));
  };
  parts_.raft_loop->ReadBarrier(
      [this, send](const raftkv::Status& barrier) {
        parts_.admin->Post([send, is_confirmed = barrier.ok()] { send(is_confirmed); });
      },
      kBackupElectionTimeouts * ready_timeout_, {Claim::kOwn});
}

raftkv::Status MaintenanceApi::SendBackup(const etcdserverpb::SnapshotRequest& request,
                                          bool is_confirmed,
                                          const WriteSnapshotResponse& write) const {
  if (!is_confirmed && parts_.raft_loop->status().lost_acknowledged) {
    return {Code::kFailedPrecondition,
            "raftkv: this member has lost writes that it had acknowledged, and has not fetched "
            "them again; take the backup from another member"};
  }
  RAFTKV_RETURN_IF_ERROR(parts_.path->CheckNotWithheld());
  etcdserverpb::SnapshotResponse response;
  response.set_version(StorageVersion(parts_.etcd_version));
  response.set_resumable(request.resumable() && !request.etcd_format());
  if (!parts_.path->CheckReadable().ok()) {
    response.set_warning("this member has the alarm CORRUPT, so its data may be wrong");
  } else if (!is_confirmed) {
    response.set_warning(
        "no majority confirmed that this member is up to date. The backup has every write in its "
        "log, also any that was never acknowledged; other members may have newer ones");
  }
  BackupRequest backup{is_confirmed ? BackupScope::kApplied : BackupScope::kWholeLog};
  if (request.etcd_format()) {
    backup.format = BackupFormat::kEtcd;
    backup.on_size = [&response](uint64_t bytes) { response.set_remaining_bytes(bytes); };
  } else {
    if (request.quick_digest()) backup.format = BackupFormat::kRaftkvQuick;
    backup.is_resumable = request.resumable();
    backup.resume_id = request.resume_id();
    backup.resume_chunk = request.resume_chunk();
  }
  return work_.backup(backup, [&](std::string_view piece) -> raftkv::Status {
    // Larger messages are faster, but only raftkvctl is known to accept them.
    const size_t piece_max = request.resumable() ? 256 << 10 : 64 << 10;
    for (size_t at = 0; at < piece.size(); at += piece_max) {
      response.mutable_blob()->assign(piece.substr(at, piece_max));
      response.set_remaining_bytes(
          response.remaining_bytes() -
          std::min<uint64_t>(response.remaining_bytes(), response.blob().size()));
      if (!write(response)) return {Code::kCancelled, "the client has gone away"};
      response.clear_warning();
      response.clear_resumable();
    }
    return raftkv::Status::Ok();
  });
}

void MaintenanceApi::Ready(std::function<void(raftkv::Status)> done) {
  if (raftkv::Status status = parts_.path->CheckReadable(); !status.ok())
    return done(std::move(status));
  parts_.path->Barrier(ReadNeeds::kReadiness, std::move(done), ready_timeout_);
}

raftkv::Status MaintenanceApi::ReadOwnState() const {
  etcdserverpb::RangeRequest range;
  range.set_key("health");
  range.set_keys_only(true);
  return parts_.store->Range(range).status();
}

}  // namespace raftkv::server
