// Runs the hub of watches of a simulated node. Replaces the thread and the mailbox of WatchLoop, and
// the streams of its clients, which are known by numbers here.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include "common/rng.h"
#include "rpc.pb.h"
#include "server/watch/watch_hub.h"
#include "store/kv_store.h"

namespace raftkv::sim {

// Holds what a node sends on a client's stream: a response, or why it ended the stream.
struct WatchOutput {
  uint64_t stream = 0;
  std::variant<etcdserverpb::WatchResponse, Status> body;
};

class WatchService final : private store::ChangeObserver, private server::WatchIo {
 public:
  using Time = server::WatchHub::Clock::time_point;

  // Creates the service. `store` must outlive it, and nothing has been applied to `store` yet.
  WatchService(const server::WatchHubOptions& options, store::KvStore* store, uint64_t seed);
  ~WatchService() override;

  // These take input from clients. Streams that have ended ignore it.
  void Open(uint64_t stream);
  void Request(uint64_t stream, etcdserverpb::WatchRequest request);
  // Reports that the response sent last has left the node. Until then the hub sends no other.
  void OnWritten(uint64_t stream);
  void Close(uint64_t stream);

  // Does the work of the hub's thread. Some inputs may be left for the next time.
  bool HasWork() const { return !inbox_.empty(); }
  void Work(Time now);
  Time NextDeadline() const { return hub_.NextDeadline(); }
  // Reads past changes, as a thread of the pool does.
  bool HasReads() const { return !reads_.empty(); }
  void Read();

  std::vector<WatchOutput> TakeOutput() { return std::exchange(output_, {}); }

 private:
  class Client;

  // store::ChangeObserver
  bool WantsChanges() const override { return wants_changes_; }
  void OnChanges(std::shared_ptr<const store::Changes> changes) override;

  // WatchIo
  int64_t Revision() override { return store_->revision(); }
  int64_t CompactRevision() override { return store_->compact_revision(); }
  void WantChanges(bool want) override { wants_changes_ = want; }
  void FillHeader(etcdserverpb::ResponseHeader*) override {}
  bool UseVersionInMemory(std::string_view key, store::Revision revision,
                          const std::function<void(const store::KeyVersion*)>& use) override;
  void ReadHistory(uint64_t read, store::HistoryRequest request) override;

  // Calls `run` with the stream's client on the hub's thread, if the client is still there by then.
  void Post(uint64_t stream, std::function<void(Client*)> run);

  store::KvStore* const store_;
  Rng rng_;
  bool wants_changes_ = false;
  std::map<uint64_t, std::unique_ptr<Client>> clients_;
  std::deque<std::function<void()>> inbox_;
  std::deque<std::pair<uint64_t, store::HistoryRequest>> reads_;
  std::vector<WatchOutput> output_;
  server::WatchHub hub_;
};

}  // namespace raftkv::sim
