// Serves etcd's Watch service: connects streams with the watch thread (loop/watch_loop.h), and
// checks their rights.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "common/worker_pool.h"
#include "rpc.pb.h"
#include "server/api/gate.h"
#include "server/api/leader_loss.h"
#include "server/api/methods.h"
#include "server/api/request_path.h"
#include "server/loop/raft_loop.h"
#include "server/loop/watch_loop.h"
#include "server/watch/watch_hub.h"
#include "store/kv_store.h"

namespace raftkv::server {

// Public methods are thread-safe and don't block, except the destructor. All calls must have ended
// before that.
class WatchApi final {
 public:
  struct Parts {
    RequestPath* path = nullptr;
    const Gate* gate = nullptr;
    store::KvStore* store = nullptr;  // nothing is applied to it yet
    RaftAccess* raft_loop = nullptr;
    WorkerPool* readers = nullptr;
    ActivityRecorder* recorder = nullptr;
  };
  // Keeps the parts, which must outlive this object. Streams whose clients want a leader end when
  // none was known at three checks, an `election_timeout` apart.
  WatchApi(const Parts& parts, const WatchHubOptions& options,
           std::chrono::milliseconds election_timeout);

  // Serves one stream of watches.
  void Watch(StreamCall* call);
  // Ends all streams, including those that are opened later.
  void StopStreams();
  void EndStreamsThatRequireLeader();

  WatchLoop& loop() { return loop_; }

 private:
  class Client;

  WatchHub& hub() { return loop_.hub(); }
  // Hands a request to the watch thread. `caught_up` is set if this member would have refused the
  // request, and has caught up with the cluster to check again. It holds an error if the member could
  // not catch up.
  void PostRequest(Client* client, etcdserverpb::WatchRequest request,
                   std::optional<Status> caught_up);
  void PostClose(Client* client, Status status);

  // These run on the watch thread.
  void HandleRequest(Client* client, etcdserverpb::WatchRequest request,
                     const std::optional<Status>& caught_up);
  // Cancels the watches of keys that their users may no longer read.
  void CheckRights();
  void CloseUnservableStreams();

  const Parts parts_;

  // Used by the watch thread only.
  LeaderLoss leader_loss_;
  bool stopped_ = false;
  uint64_t rights_stamp_ = 0;  // KvStore::auth_stamp() when the rights were last checked

  WatchLoop loop_;  // last: its thread uses all of the above
};

}  // namespace raftkv::server
