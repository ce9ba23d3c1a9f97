// Runs a node's watches (watch_hub.h) on a thread, and connects them with the store.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "common/worker_pool.h"
#include "rpc.pb.h"
#include "server/loop/turn_thread.h"
#include "server/watch/watch_hub.h"
#include "store/kv_store.h"

namespace raftkv::server {

// Holds functions that the loop calls on the watch thread. They must not block.
struct WatchLoopHooks {
  // Sets all fields of a header except the revision.
  std::function<void(etcdserverpb::ResponseHeader*)> fill_header;
  // Cancels the watches that are no longer allowed. Called whenever the thread wakes, which a change
  // of rights makes it do, and before the hub gets any new events.
  std::function<void()> check_rights;
  // Ends the streams that the node can't serve any more. Called once in each election timeout.
  std::function<void()> close_unservable_streams;
};

// Public methods are thread-safe and never block, except Stop and the destructor.
class WatchLoop final : public TurnThread<WatchStats>,
                        private store::ChangeObserver,
                        private WatchIo {
 public:
  // Sets the store's observers of changes and of rights, so call it before
  // anything is applied. Past changes are read on `readers`. The pointers must outlive the loop.
  WatchLoop(const WatchHubOptions& options, std::chrono::milliseconds election_timeout,
            store::KvStore* store, WorkerPool* readers, WatchLoopHooks hooks);
  ~WatchLoop() override { Stop(); }

  // Only tasks and hooks may use the hub.
  WatchHub& hub() { return hub_; }
  Clock::time_point next_step() const override {
    return std::min(next_check_, hub_.NextDeadline());
  }

 private:
  // store::ChangeObserver
  bool WantsChanges() const override { return want_changes_.load(); }
  void OnChanges(std::shared_ptr<const store::Changes> changes) override;

  // TurnThread
  void BeginTurn(Clock::time_point now) override;
  WatchStats EndTurn(Clock::time_point now) override;

  // WatchIo
  void WantChanges(bool want) override { want_changes_.store(want); }
  void FillHeader(etcdserverpb::ResponseHeader* header) override { hooks_.fill_header(header); }
  bool UseVersionInMemory(std::string_view key, store::Revision revision,
                          const std::function<void(const store::KeyVersion*)>& use) override {
    return store_->UseVersionInMemory(key, revision, use);
  }
  void ReadHistory(uint64_t read, store::HistoryRequest request) override;

  const std::chrono::milliseconds election_timeout_;
  const size_t waiting_bytes_max_;
  const MemoryBudget* const memory_;
  const store::KvStore* const store_;
  WorkerPool* const readers_;
  const WatchLoopHooks hooks_;
  std::atomic<bool> want_changes_{false};
  std::atomic<size_t> waiting_bytes_{0};  // changes that the watch thread has not taken yet
  // Only the watch thread uses these two.
  WatchHub hub_;
  Clock::time_point next_check_ = Clock::now() + election_timeout_;
};

}  // namespace raftkv::server
