// Serves etcd's Maintenance service (status, alarms, hashes, backups), to clients and to the node
// itself.
#pragma once

#include <atomic>
#include <functional>
#include <string_view>

#include "rpc.pb.h"
#include "server/admission/rooms/places.h"
#include "server/api/request_context.h"
#include "server/api/request_path.h"
#include "server/loop/raft_loop.h"
#include "server/snapshot/backup_transfers.h"
#include "store/engine/engine.h"
#include "store/kv_store.h"
#include "store/records/session_limits.h"

namespace raftkv::server {

// Holds the functions that do the long-running work of maintenance calls.
struct MaintenanceWork {
  // Defragments the database (Defragmenter::Run).
  std::function<Status(const std::function<bool()>& give_up)> defragment;
  // Writes a backup to `write`, piece by piece, until that fails.
  std::function<Status(const BackupRequest& request, const WriteBackupPiece& write)> backup;
  std::function<uint64_t(uint64_t state_bytes)> size_limit;  // SpaceWatch::SizeLimit
};

// All functions are thread-safe. They don't block unless their comment says so.
class MaintenanceApi {
 public:
  struct Parts {
    RequestPath* path = nullptr;
    store::Engine* engine = nullptr;
    store::KvStore* store = nullptr;
    RaftLoop* raft_loop = nullptr;
    WorkerPool* readers = nullptr;
    WorkerPool* background = nullptr;  // for hashes of everything
    WorkerPool* admin = nullptr;       // for work that a slow client or disk can hold up
    std::string etcd_version;
  };
  // Keeps the parts, which must outlive this object. Ready() waits for `ready_timeout` at most.
  MaintenanceApi(const Parts& parts, MaintenanceWork work, std::chrono::milliseconds ready_timeout);

  void Status(etcdserverpb::StatusRequest request, const RequestContext& context,
              Done<etcdserverpb::StatusResponse> done);
  // Raises, lowers or lists alarms, through the log.
  void Alarm(etcdserverpb::AlarmRequest request, const RequestContext& context,
             Done<etcdserverpb::AlarmResponse> done);
  // Transfers leadership. Answers once it has moved, or with the reason why it did not.
  void MoveLeader(etcdserverpb::MoveLeaderRequest request, const RequestContext& context,
                  Done<etcdserverpb::MoveLeaderResponse> done);
  // Defragments the database. Answers only when the work is done, because clients expect that.
  void Defragment(etcdserverpb::DefragmentRequest request, const RequestContext& context,
                  Done<etcdserverpb::DefragmentResponse> done);
  void Hash(etcdserverpb::HashRequest request, const RequestContext& context,
            Done<etcdserverpb::HashResponse> done);
  void HashKV(etcdserverpb::HashKVRequest request, const RequestContext& context,
              Done<etcdserverpb::HashKVResponse> done);
  // Gives a backup to `write` in pieces, on a thread that may block, until `write` returns false.
  // The backup has every write that was acknowledged before the call. If no majority confirms
  // that, it has all that this member's log holds, and its first piece carries a warning.
  using WriteSnapshotResponse = std::function<bool(const etcdserverpb::SnapshotResponse&)>;
  void Snapshot(const etcdserverpb::SnapshotRequest& request, Holder holder,
                WriteSnapshotResponse write, std::function<void(raftkv::Status)> done);

  // Hashes the live keys as of `revision`; 0: the newest.
  void HashAt(int64_t revision, Holder holder, Done<store::KvStore::Hash> done);
  // Ends all running and future hash computations with kCancelled.
  void StopHashing() { stop_hashing_ = true; }

  // Answers OK when this node hears from a leader that a quorum follows, and has caught up with
  // applying the log or is only busy (ReadNeeds::kReadiness).
  void Ready(std::function<void(raftkv::Status)> done);

  // Reads from this member's own state, without asking other members and in spite of alarms. May
  // wait for the disk.
  raftkv::Status ReadOwnState() const;

  // Returns whether this member votes, which a learner does not.
  bool Votes() const { return parts_.raft_loop->votes(); }
  bool ServesClients() const { return parts_.raft_loop->serves_clients(); }

  // Returns the answer to Status. May wait for the disk, unless that is known to hang.
  etcdserverpb::StatusResponse NodeStatus() const;
  bool has_leader() const { return parts_.raft_loop->has_leader(); }
  bool is_behind() const { return parts_.raft_loop->status().apply_lag.count() > 0; }
  Health health() const { return parts_.raft_loop->HealthFromOutside(); }
  // Returns the threads for calls that tell how the member is. The readers may all wait for a sick disk.
  WorkerPool* StatusThreads() const {
    return health().blames_disk() ? parts_.admin : parts_.readers;
  }

 private:
  void MeasureSize() const;
  raftkv::Status SendBackup(const etcdserverpb::SnapshotRequest& request, bool is_confirmed,
                            const WriteSnapshotResponse& write) const;

  const Parts parts_;
  const MaintenanceWork work_;
  const std::chrono::milliseconds ready_timeout_;
  Places backups_;
  Places defragmentations_;  // calls that wait for a defragmentation
  Places hashes_;
  std::atomic<bool> stop_hashing_{false};
  // The sizes of the state when they were last measured.
  mutable std::atomic<uint64_t> db_bytes_{0};
  mutable std::atomic<uint64_t> db_bytes_in_use_{0};
};

}  // namespace raftkv::server
