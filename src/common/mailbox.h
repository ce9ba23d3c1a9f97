// Queues items that other threads hand to the thread that owns the queue. The queue is bounded for
// senders that can be refused. It wakes the owner once for everything that waits.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

namespace raftkv {

// Serves many producers and one consumer. The consumer takes everything at once.
template <typename T>
class Mailbox {
 public:
  // Creates an empty mailbox. `capacity` limits only TryPush. Push is for producers whose number of
  // items in flight is limited elsewhere (completions).
  explicit Mailbox(size_t capacity) : capacity_(capacity) {}

  // Adds `item`. Returns false, and leaves `item` untouched, when the mailbox is full or closed.
  bool TryPush(T&& item) {
    {
      std::lock_guard lock(mutex_);
      if (closed_ || items_.size() >= capacity_) return false;
      items_.push_back(std::move(item));
      if (items_.size() > 1) return true;  // the consumer was woken by the first
    }
    ready_.notify_one();
    return true;
  }

  // Adds `item`. Returns false when the mailbox is closed.
  bool Push(T item) {
    {
      std::lock_guard lock(mutex_);
      if (closed_) return false;
      items_.push_back(std::move(item));
      if (items_.size() > 1) return true;
    }
    ready_.notify_one();
    return true;
  }

  // Moves everything that waits to `out` (cleared first), in order. Waits until there is something,
  // until `deadline` (if given), or until Close. Returns false only when the mailbox is closed and
  // empty.
  bool Drain(std::vector<T>* out,
             std::optional<std::chrono::steady_clock::time_point> deadline = std::nullopt) {
    out->clear();
    std::unique_lock lock(mutex_);
    auto has_news = [this] { return !items_.empty() || closed_; };
    if (deadline) {
      ready_.wait_until(lock, *deadline, has_news);
    } else {
      ready_.wait(lock, has_news);
    }
    std::swap(*out, items_);
    return !out->empty() || !closed_;
  }

  // Works like Drain, but does not wait, so `out` may be empty.
  bool Take(std::vector<T>* out) {
    out->clear();
    std::lock_guard lock(mutex_);
    std::swap(*out, items_);
    return !out->empty() || !closed_;
  }

  // Closes the mailbox: nothing more is accepted, but what it holds can still be drained.
  void Close() {
    {
      std::lock_guard lock(mutex_);
      closed_ = true;
    }
    ready_.notify_all();
  }

  size_t size() const {
    std::lock_guard lock(mutex_);
    return items_.size();
  }

 private:
  const size_t capacity_;
  mutable std::mutex mutex_;
  std::condition_variable ready_;
  std::vector<T> items_;
  bool closed_ = false;
};

}  // namespace raftkv
