// Serves etcd's Lease service. renewal_stream.cc has the part that serves LeaseKeepAlive.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <set>
#include <vector>

#include "rpc.pb.h"
#include "server/api/gate.h"
#include "server/api/leader_loss.h"
#include "server/api/methods.h"
#include "server/api/request_context.h"
#include "server/api/request_path.h"
#include "server/loop/lease_loop.h"
#include "store/kv_store.h"

namespace raftkv::server {

// Makes ids for leases. They are positive and grow with time across all members, so sorting leases
// by id sorts them by age. Two members, or one with its clock set back, can make the same id,
// though rarely. Thread-safe.
class LeaseIds {
 public:
  explicit LeaseIds(NodeId self) : node_(self.value() & 0x3fff) {}

  // Returns a new id. `wall_ms` is the wall clock in milliseconds since 1970.
  int64_t Next(uint64_t wall_ms);

 private:
  const uint64_t node_;            // 14 bits
  std::atomic<uint64_t> last_{0};  // time in ms, then an 8-bit count that may carry into it
};

// All functions are thread-safe and don't block.
class LeaseApi {
 public:
  struct Parts {
    RequestPath* path = nullptr;
    const Gate* gate = nullptr;
    store::KvStore* store = nullptr;
    RaftAccess* raft_loop = nullptr;
    LeaseLoop* leases = nullptr;
    WorkerPool* readers = nullptr;
    ActivityRecorder* recorder = nullptr;
  };
  // Keeps the parts, which must outlive this object. The TTL that can be granted is at least one
  // and a half election timeouts, so that an election does not end leases that are renewed in time.
  LeaseApi(NodeId self, std::chrono::milliseconds election_timeout, const Parts& parts);

  void Grant(etcdserverpb::LeaseGrantRequest request, const RequestContext& context,
             Done<etcdserverpb::LeaseGrantResponse> done);
  void Revoke(etcdserverpb::LeaseRevokeRequest request, const RequestContext& context,
              Done<etcdserverpb::LeaseRevokeResponse> done);
  void TimeToLive(etcdserverpb::LeaseTimeToLiveRequest request, const RequestContext& context,
                  Done<Large<etcdserverpb::LeaseTimeToLiveResponse>> done);
  void Leases(etcdserverpb::LeaseLeasesRequest request, const RequestContext& context,
              Done<Large<etcdserverpb::LeaseLeasesResponse>> done);
  void KeepAlive(StreamCall* call);

  // Ends the renewal streams that want a leader when there has been none for long. Call it once in
  // each election timeout.
  void LookForLeader();
  // Ends renewal streams if this member is too sick to pass renewals on to the leader.
  void EndUnservableStreams();
  // Ends all renewal streams, and refuses new ones. Idempotent.
  void StopStreams();

 private:
  class RenewalStream;
  // Counts the unanswered requests of all renewal streams, which share a part of the node's memory.
  struct Room {
    std::atomic<uint64_t> waiting{0};
    std::atomic<uint64_t> streams{0};
  };

  void GrantWithId(etcdserverpb::LeaseGrantRequest request, const RequestContext& context,
                   int tries, Done<etcdserverpb::LeaseGrantResponse> done);
  void ConfirmLease(bool with_keys, const ReadOrigin& origin,
                    etcdserverpb::LeaseTimeToLiveResponse response,
                    Done<Large<etcdserverpb::LeaseTimeToLiveResponse>> done);
  // Renews a lease for the caller in `context`, who must be allowed to write all of its keys.
  void Renew(const CallSpec& spec, const RequestContext& context, int64_t id, LeaseLoop::Done done);
  Status CheckRenewalsWork() const;
  std::vector<std::shared_ptr<RenewalStream>> Streams();

  const NodeId self_;
  const int64_t ttl_min_s_;
  const Parts parts_;
  LeaseIds ids_;
  const std::shared_ptr<Room> room_ = std::make_shared<Room>();

  LeaderLoss leader_loss_;  // used by LookForLeader only
  std::mutex mutex_;
  std::set<std::shared_ptr<RenewalStream>> streams_;
  bool stopped_ = false;
};

}  // namespace raftkv::server
