#include "server/http/piece_queue.h"

namespace raftkv::server {

void PieceQueue::Next() {
  std::lock_guard lock(mutex_);
  sending_ = false;
  taken_.notify_all();
  SendNext();
}

void PieceQueue::Leave() {
  std::lock_guard lock(mutex_);
  on_piece_ = nullptr;
  taken_.notify_all();
}

bool PieceQueue::WaitUntilTaken() {
  std::unique_lock lock(mutex_);
  taken_.wait(lock, [this] { return on_piece_ == nullptr || (pieces_.empty() && !sending_); });
  return on_piece_ != nullptr;
}

void PieceQueue::Push(Make make, bool is_quick) {
  std::lock_guard lock(mutex_);
  pieces_.push_back({std::move(make), is_quick});
  SendNext();
}

// Needs the mutex.
void PieceQueue::SendNext() {
  if (sending_ || pieces_.empty() || on_piece_ == nullptr) return;
  sending_ = true;
  Waiting& next = pieces_.front();
  on_piece_(std::bind_front(std::move(next.make), std::exchange(is_first_, false)), next.is_quick);
  pieces_.pop_front();
}

}  // namespace raftkv::server
