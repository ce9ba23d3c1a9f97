#include "server/admission/write_order.h"

#include <utility>

#include "common/mutation.h"

namespace raftkv::server {

// The next write never runs within the call that lets it go, which may be tearing its connection down.
void WriteOrder::ResumeSoon(const std::shared_ptr<WriteOrder>& self) {
  if (is_resuming_ || queue_.empty() || queue_.front().then == nullptr) return;
  is_resuming_ = true;
  TaskLoop* const loop = queue_.front().loop;
  loop->Post([self, loop] { Resume(self, loop); });
}

// A backlog goes on in one round of the loop, so that Raft gets it as one batch.
void WriteOrder::Resume(const std::shared_ptr<WriteOrder>& order, TaskLoop* loop) {
  bool has_time = true;
  while (const std::function<void()> then = order->TakeNext(order, loop, has_time)) {
    then();
    has_time = loop->HasTime();
  }
}

std::function<void()> WriteOrder::TakeNext(const std::shared_ptr<WriteOrder>& self, TaskLoop* loop,
                                           bool has_time) {
  const MutexLock lock(&mutex_);
  if (has_time && !queue_.empty() && queue_.front().loop == loop && queue_.front().then != nullptr)
    return std::exchange(queue_.front().then, nullptr);
  is_resuming_ = false;
  ResumeSoon(self);
  return nullptr;
}

WritePlace::WritePlace(std::shared_ptr<WriteOrder> order, const TaskLoop& clock)
    : order_(std::move(order)) {
  const MutexLock lock(&order_->mutex_);
  if (!order_->queue_.empty()) waiting_since_ = clock.Now();
  queued_ = order_->queue_.emplace(order_->queue_.end());
}

bool WritePlace::Defer(TaskLoop* loop, std::function<void()> then) {
  const MutexLock lock(&order_->mutex_);
  if (stage_ != Stage::kQueued || queued_ == order_->queue_.begin()) return false;
  if (Mutated(Mutation::kDelayReorders)) return false;
  queued_->loop = loop;
  queued_->then = std::move(then);
  return true;
}

bool WritePlace::follows_unfinished() const {
  const MutexLock lock(&order_->mutex_);
  return order_->unfinished_ > 0;
}

Status WritePlace::CheckTurn() const {
  if (!waiting_since_) return Status::Ok();
  const MutexLock lock(&order_->mutex_);
  if (stage_ != Stage::kQueued || !queued_->follows_timeout) return Status::Ok();
  return {
      Code::kUnavailable,
      "raftkv: this write was not tried, because an earlier one on its connection has timed out"};
}

void WritePlace::TimeOut() {
  const MutexLock lock(&order_->mutex_);
  if (stage_ != Stage::kQueued) return;
  for (WriteOrder::Queued& queued : order_->queue_) queued.follows_timeout = true;
}

void WritePlace::MoveOn(Stage stage) {
  const MutexLock lock(&order_->mutex_);
  if (stage <= stage_) return;
  if (stage == Stage::kOnItsWay) ++order_->unfinished_;
  if (std::exchange(stage_, stage) == Stage::kOnItsWay) {
    --order_->unfinished_;
    return;
  }
  order_->queue_.erase(queued_);
  order_->ResumeSoon(order_);
}

}  // namespace raftkv::server
