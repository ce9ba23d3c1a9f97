#include "server/loop/watch_loop.h"

#include <utility>

#include "common/random_id.h"

namespace raftkv::server {

WatchLoop::WatchLoop(const WatchHubOptions& options, std::chrono::milliseconds election_timeout,
                     store::KvStore* store, WorkerPool* readers, WatchLoopHooks hooks)
    : TurnThread("watch"),
      election_timeout_(election_timeout),
      waiting_bytes_max_(options.waiting_bytes_max),
      memory_(options.memory),
      store_(store),
      readers_(readers),
      hooks_(std::move(hooks)),
      hub_(options, store, this, Rng(RandomId())) {
  store->SetObserver(this);
  store->SetAuthObserver([this] { Post([] {}); });  // each turn checks the rights
}

void WatchLoop::OnChanges(std::shared_ptr<const store::Changes> changes) {
  if (waiting_bytes_.load() > memory_->ForBuffer(waiting_bytes_max_)) {
    auto revisions = std::make_shared<store::Changes>(changes->first, changes->last, 0);
    revisions->complete = false;
    changes = std::move(revisions);
  }
  waiting_bytes_ += changes->bytes();
  Post([this, changes = std::move(changes)]() mutable {
    waiting_bytes_ -= changes->bytes();
    hub_.OnChanges(std::move(changes));
  });
}

// --- The watch thread -------------------------------------------------------------------------

void WatchLoop::BeginTurn(Clock::time_point now) {
  hub_.SetTime(now);
  // Checks rights first, so that nobody gets events that were written after the right to them was
  // revoked.
  hooks_.check_rights();
}

WatchStats WatchLoop::EndTurn(Clock::time_point now) {
  if (now >= next_check_) {
    next_check_ = now + election_timeout_;
    hooks_.close_unservable_streams();
  }
  hub_.Work();
  return hub_.stats();
}

void WatchLoop::ReadHistory(uint64_t read, store::HistoryRequest request) {
  readers_->Post([this, read, request = std::move(request)] {
    Post([this, read, history = store_->ReadHistory(request)]() mutable {
      hub_.OnHistory(read, std::move(history));
    });
  });
}

}  // namespace raftkv::server
