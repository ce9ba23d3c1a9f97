// Serves etcd's Watch service. Runs the WatchHub, which holds all watches, on a thread of its own.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <thread>
#include <unordered_set>
#include <variant>
#include <vector>

#include "common/mailbox.h"
#include "common/worker_pool.h"
#include "rpc.pb.h"
#include "server/api/alarms.h"
#include "server/api/gate.h"
#include "server/api/leader_loss.h"
#include "server/api/methods.h"
#include "server/api/request_path.h"
#include "server/loop/raft_loop.h"
#include "server/watch/watch_hub.h"
#include "store/kv_store.h"

namespace raftkv::server {

// Public methods are thread-safe and don't block, except the destructor.
class WatchApi final : private store::ChangeObserver, private WatchIo {
 public:
  struct Parts {
    RequestPath* path = nullptr;
    const Gate* gate = nullptr;
    const Alarms* alarms = nullptr;
    store::KvStore* store = nullptr;  // nothing is applied to it yet
    RaftLoop* raft_loop = nullptr;
    WorkerPool* readers = nullptr;
  };
  // Keeps the parts, which must outlive this object. Streams whose clients want a leader end when
  // none was known at three checks, an `election_timeout` apart.
  WatchApi(const Parts& parts, const WatchHubOptions& options,
           std::chrono::milliseconds election_timeout);
  // Ends the thread. All calls must have ended.
  ~WatchApi() override;

  // Serves one stream of watches.
  void Watch(StreamCall* call);
  // Ends all streams, including those that are opened later.
  void StopStreams();

  WatchStats stats() const;

 private:
  class Client;

  // These structs are the messages to the hub's thread.
  struct Opened {
    Client* client;
  };
  struct Requested {
    Client* client;
    etcdserverpb::WatchRequest request;
    // Set if this member would have refused the request, and has caught up with the cluster to
    // check again. Holds an error if it could not catch up.
    std::optional<Status> caught_up = {};
  };
  struct Written {
    Client* client;
  };
  struct Closed {
    Client* client;
    Status status;
  };
  struct Done {  // the client is destroyed
    Client* client;
  };
  struct Changed {
    std::shared_ptr<const store::Changes> changes;
  };
  struct HistoryDone {
    uint64_t read;
    StatusOr<store::KvStore::History> history;
  };
  struct RightsChanged {};
  struct Stopped {};
  using Item = std::variant<Opened, Requested, Written, Closed, Done, Changed, HistoryDone,
                            RightsChanged, Stopped>;

  // store::ChangeObserver
  bool WantsChanges() const override { return want_changes_.load(); }
  void OnChanges(std::shared_ptr<const store::Changes> changes) override;

  // WatchIo
  int64_t Revision() override { return parts_.store->revision(); }
  int64_t CompactRevision() override { return parts_.store->compact_revision(); }
  void WantChanges(bool want) override { want_changes_.store(want); }
  void FillHeader(etcdserverpb::ResponseHeader* header) override {
    parts_.path->FillHeader(header);
  }
  bool UseVersionInMemory(std::string_view key, store::Revision revision,
                          const std::function<void(const store::KeyVersion*)>& use) override {
    return parts_.store->UseVersionInMemory(key, revision, use);
  }
  void ReadHistory(uint64_t read, store::HistoryRequest request) override;

  void Run();
  void Handle(Item&& item);
  void HandleRequest(Requested&& item);
  void Forget(Client* client);
  // Cancels the watches of keys that their users may no longer read.
  void LookAtRights();
  void LookAround(WatchHub::Clock::time_point now);

  const Parts parts_;
  const std::chrono::milliseconds election_timeout_;
  std::atomic<bool> want_changes_{false};
  std::atomic<size_t> waiting_bytes_{0};  // changes that the hub's thread has not taken yet
  Mailbox<Item> mailbox_;

  // Owned by the hub's thread.
  WatchHub hub_;
  LeaderLoss leader_loss_;
  WatchHub::Clock::time_point next_look_;
  bool stopped_ = false;
  std::unordered_set<Client*> clients_;
  uint64_t rights_stamp_ = 0;  // KvStore::auth_stamp() when the rights were last checked

  mutable std::mutex stats_mutex_;
  WatchStats stats_;
  std::thread thread_;  // last: it uses all of the above
};

}  // namespace raftkv::server
