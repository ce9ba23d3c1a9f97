// etcd's Maintenance service, and what a node asks of itself: status, alarms, hashes, backups.
#pragma once

#include <atomic>
#include <functional>
#include <string_view>

#include "rpc.pb.h"
#include "server/api/alarms.h"
#include "server/api/request_context.h"
#include "server/api/request_path.h"
#include "store/engine/engine.h"
#include "store/kv_store.h"
#include "store/records/session_limits.h"

namespace raftkv::server {

// The long-running work that these calls start.
struct MaintenanceWork {
  // Defragmenter::Run.
  std::function<Status(const std::function<bool()>& give_up)> defragment;
  // Writes a backup to `write`, piece by piece, until that fails.
  std::function<Status(const std::function<Status(std::string_view)>& write)> backup;
};

// Limits how many of something are under way at once.
class Bound {
 public:
  explicit Bound(int max) : max_(max) {}

  // Returns false if the limit is reached. Otherwise Leave must follow.
  bool Enter() {
    if (count_.fetch_add(1) < max_) return true;
    Leave();
    return false;
  }
  void Leave() { count_.fetch_sub(1); }

 private:
  const int max_;
  std::atomic<int> count_{0};
};

// Thread-safe; nothing here blocks.
class MaintenanceApi {
 public:
  struct Parts {
    RequestPath* path = nullptr;
    Alarms* alarms = nullptr;
    store::Engine* engine = nullptr;
    store::KvStore* store = nullptr;
    RaftLoop* raft_loop = nullptr;
    WorkerPool* readers = nullptr;
    WorkerPool* background = nullptr;  // for hashes of everything
    WorkerPool* admin = nullptr;       // for what takes as long as a client or a disk likes
  };
  // All parts must outlive it. Ready() waits for `ready_timeout` at most.
  MaintenanceApi(const Parts& parts, MaintenanceWork work, std::chrono::milliseconds ready_timeout);

  void Status(etcdserverpb::StatusRequest request, const RequestContext& context,
              Done<etcdserverpb::StatusResponse> done);
  // Raises, lowers or lists alarms, through the log.
  void Alarm(etcdserverpb::AlarmRequest request, const RequestContext& context,
             Done<etcdserverpb::AlarmResponse> done);
  // Answers once leadership has moved, or with why it did not.
  void MoveLeader(etcdserverpb::MoveLeaderRequest request, const RequestContext& context,
                  Done<etcdserverpb::MoveLeaderResponse> done);
  // Answers when the work is done, since clients take the answer for its end.
  void Defragment(etcdserverpb::DefragmentRequest request, const RequestContext& context,
                  Done<etcdserverpb::DefragmentResponse> done);
  void Hash(etcdserverpb::HashRequest request, const RequestContext& context,
            Done<etcdserverpb::HashResponse> done);
  void HashKV(etcdserverpb::HashKVRequest request, const RequestContext& context,
              Done<etcdserverpb::HashKVResponse> done);
  // Gives a backup to `write` in pieces, on a thread that may block, until that returns false.
  void Snapshot(std::function<bool(const etcdserverpb::SnapshotResponse&)> write,
                std::function<void(raftkv::Status)> done);

  // Hashes the live keys as of `revision`; 0: the newest.
  void HashAt(int64_t revision, Done<store::KvStore::Hash> done);
  // Ends hashes under way with kCancelled, and all later ones.
  void StopHashing() { stop_hashing_ = true; }

  // Answers OK when this node hears a leader that a quorum follows, and has applied all it must.
  void Ready(std::function<void(raftkv::Status)> done);

  // Reads from this member's own state, without asking other members and in spite of alarms. May
  // wait for the disk.
  raftkv::Status ReadOwnState() const;

  // Returns whether this member votes, which a learner does not.
  bool Votes() const { return parts_.raft_loop->votes(); }

  // Proposes an alarm of the node's own. It is tried once; its outcome shows in Alarms::Has.
  void ProposeAlarm(NodeId member, etcdserverpb::AlarmType type, bool raise);
  // Proposes the cluster's session limits, on behalf of this node's flags.
  void ProposeSessionLimits(const store::SessionLimits& limits,
                            std::function<void(raftkv::Status)> done);

  // Returns the answer to Status. May wait for the disk.
  etcdserverpb::StatusResponse NodeStatus() const;

 private:
  const Parts parts_;
  const MaintenanceWork work_;
  const std::chrono::milliseconds ready_timeout_;
  Bound backups_;
  Bound defragmentations_;  // calls that wait for one
  Bound hashes_;
  std::atomic<bool> stop_hashing_{false};
};

}  // namespace raftkv::server
