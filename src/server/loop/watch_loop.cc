#include "server/loop/watch_loop.h"

#include <pthread.h>

#include <algorithm>
#include <limits>
#include <vector>

#include "common/random_id.h"

namespace raftkv::server {

WatchLoop::WatchLoop(const WatchHubOptions& options, std::chrono::milliseconds election_timeout,
                     store::KvStore* store, WorkerPool* readers, WatchLoopHooks hooks)
    : election_timeout_(election_timeout),
      waiting_bytes_max_(options.waiting_bytes_max),
      memory_(options.memory),
      store_(store),
      readers_(readers),
      hooks_(std::move(hooks)),
      mailbox_(std::numeric_limits<size_t>::max()),
      hub_(options, store, this, Rng(RandomId())) {
  store->SetObserver(this);
  store->SetAuthObserver([this] { mailbox_.Push(RightsChanged{}); });
}

void WatchLoop::Stop() {
  mailbox_.Close();
  if (thread_.joinable()) thread_.join();
}

// --- Any thread -------------------------------------------------------------------------------

WatchStats WatchLoop::stats() const {
  std::lock_guard lock(stats_mutex_);
  return stats_;
}

void WatchLoop::OnChanges(std::shared_ptr<const store::Changes> changes) {
  if (waiting_bytes_.load() > memory_->ForBuffer(waiting_bytes_max_)) {
    auto revisions = std::make_shared<store::Changes>(changes->first, changes->last, 0);
    revisions->complete = false;
    changes = std::move(revisions);
  }
  waiting_bytes_ += changes->bytes();
  mailbox_.Push(Changed{std::move(changes)});
}

// --- The watch thread -------------------------------------------------------------------------

void WatchLoop::Run() {
  pthread_setname_np(pthread_self(), "watch");
  for (bool open = true; open;) {
    open = mailbox_.Drain(&mail_, next_step());
    TakeTurn();
  }
}

void WatchLoop::Step() {
  if (mail_.empty() && mailbox_.Take(&mail_) && !mail_.empty()) return;
  TakeTurn();
}

void WatchLoop::TakeTurn() {
  const Clock::time_point now = Clock::now();
  hub_.SetTime(now);
  // Checks rights first, so that nobody gets events that were written after the right to them was
  // revoked.
  hooks_.check_rights(&hub_);
  for (Item& item : mail_) Handle(std::move(item));
  mail_.clear();
  if (now >= next_check_) {
    next_check_ = now + election_timeout_;
    hooks_.close_unservable_streams(&hub_);
  }
  hub_.Work();
  std::lock_guard lock(stats_mutex_);
  stats_ = hub_.stats();
}

void WatchLoop::Handle(Item&& item) {
  if (auto* changed = std::get_if<Changed>(&item)) {
    waiting_bytes_ -= changed->changes->bytes();
    hub_.OnChanges(std::move(changed->changes));
  } else if (auto* written = std::get_if<Written>(&item)) {
    hub_.OnWritten(written->client);
  } else if (auto* history = std::get_if<HistoryDone>(&item)) {
    hub_.OnHistory(history->read, std::move(history->history));
  } else if (auto* task = std::get_if<Task>(&item)) {
    (*task)(&hub_);
  }
}

void WatchLoop::ReadHistory(uint64_t read, store::HistoryRequest request) {
  readers_->Post([this, read, request = std::move(request)] {
    mailbox_.Push(HistoryDone{read, store_->ReadHistory(request)});
  });
}

}  // namespace raftkv::server
