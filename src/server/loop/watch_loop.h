// Runs a node's watches (watch_hub.h) on a thread, and connects them with the store.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string_view>
#include <thread>
#include <utility>
#include <variant>

#include "common/mailbox.h"
#include "common/status.h"
#include "common/worker_pool.h"
#include "rpc.pb.h"
#include "server/watch/watch_hub.h"
#include "store/kv_store.h"

namespace raftkv::server {

// Holds functions that the loop calls on the watch thread. They must not block.
struct WatchLoopHooks {
  // Sets all fields of a header except the revision.
  std::function<void(etcdserverpb::ResponseHeader*)> fill_header;
  // Cancels the watches that are no longer allowed. Called whenever the thread wakes, which a change
  // of rights makes it do, and before the hub gets any new events.
  std::function<void(WatchHub*)> check_rights;
  // Ends the streams that the node can't serve any more. Called once in each election timeout.
  std::function<void(WatchHub*)> close_unservable_streams;
};

// Public methods are thread-safe and never block, except Stop and the destructor.
class WatchLoop final : private store::ChangeObserver, private WatchIo {
 public:
  using Clock = WatchHub::Clock;
  using Task = std::function<void(WatchHub*)>;

  // Sets the store's observers of changes and of rights, so call it before
  // anything is applied. Past changes are read on `readers`. The pointers must outlive the loop.
  WatchLoop(const WatchHubOptions& options, std::chrono::milliseconds election_timeout,
            store::KvStore* store, WorkerPool* readers, WatchLoopHooks hooks);
  ~WatchLoop() override { Stop(); }
  // Runs the tasks that still wait, and ends the thread. Idempotent.
  void Stop();

  void Start() {
    thread_ = std::thread([this] { Run(); });
  }
  // The simulator calls Step in place of Start: soon while there is mail, and at next_step() at the latest.
  // One step takes the mail and the next handles it, because the rest of a node goes on in between.
  void Step();
  bool has_mail() const { return !mail_.empty() || mailbox_.size() > 0; }
  Clock::time_point next_step() const { return std::min(next_check_, hub_.NextDeadline()); }

  // Runs `task` on the watch thread, after all that was handed to the loop before.
  void Post(Task task) { mailbox_.Push(std::move(task)); }
  // Tells the hub that a write to `client` has ended.
  void OnWritten(WatchClient* client) { mailbox_.Push(Written{client}); }

  WatchStats stats() const;

 private:
  // The frequent messages to the thread have types of their own, because a Task may allocate.
  struct Written {
    WatchClient* client;
  };
  struct Changed {
    std::shared_ptr<const store::Changes> changes;
  };
  struct HistoryDone {
    uint64_t read;
    StatusOr<store::KvStore::History> history;
  };
  struct RightsChanged {};  // only wakes the thread
  using Item = std::variant<Written, Changed, HistoryDone, RightsChanged, Task>;

  // store::ChangeObserver
  bool WantsChanges() const override { return want_changes_.load(); }
  void OnChanges(std::shared_ptr<const store::Changes> changes) override;

  // Runs the watch thread's loop.
  void Run();
  void TakeTurn();
  void Handle(Item&& item);

  // WatchIo
  int64_t Revision() override { return store_->revision(); }
  int64_t CompactRevision() override { return store_->compact_revision(); }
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
  Mailbox<Item> mailbox_;
  // Only the watch thread uses these three.
  std::vector<Item> mail_;
  WatchHub hub_;
  Clock::time_point next_check_ = Clock::now() + election_timeout_;
  mutable std::mutex stats_mutex_;
  WatchStats stats_;
  std::thread thread_;  // last: it uses all of the above
};

}  // namespace raftkv::server
