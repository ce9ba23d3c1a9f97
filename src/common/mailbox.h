// Queues items that other threads hand to the thread that owns the queue. The queue is bounded for
// senders that can be refused. It wakes the owner at most once for everything that waits.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

namespace raftkv {

// Serves many producers and one consumer. The consumer takes everything at once.
template <typename T>
class Mailbox {
 public:
  // Bounds the memory that waiting notes hold.
  static constexpr size_t kNotesMax = 16;

  // Creates an empty mailbox. `capacity` limits only TryPush. Push is for producers whose number of
  // items in flight is limited elsewhere (completions).
  explicit Mailbox(size_t capacity) : capacity_(capacity) {}

  // Adds `item`. Returns false, and leaves `item` untouched, when the mailbox is full or closed.
  bool TryPush(T&& item) { return Add(std::move(item), capacity_, /*is_note=*/false); }

  // Adds `item`. Returns false when the mailbox is closed.
  bool Push(T item) { return Add(std::move(item), SIZE_MAX, /*is_note=*/false); }

  // Works like Push, for an item that is not worth waking the consumer. If the consumer lets notes wait,
  // it gets them, in order, when something else wakes it or when there are kNotesMax of them.
  bool PushNote(T item) { return Add(std::move(item), SIZE_MAX, /*is_note=*/true); }

  // Moves everything that waits to `out` (cleared first), in order. Waits until there is something,
  // until `deadline` (if given), or until Close. Returns false only when the mailbox is closed and
  // empty. With `notes_may_wait`, a few notes don't end the wait.
  bool Drain(std::vector<T>* out,
             std::optional<std::chrono::steady_clock::time_point> deadline = std::nullopt,
             bool notes_may_wait = false) {
    out->clear();
    std::unique_lock lock(mutex_);
    notes_may_wait_ = notes_may_wait;
    auto has_news = [this] { return must_wake() || closed_; };
    if (deadline) {
      ready_.wait_until(lock, *deadline, has_news);
    } else {
      ready_.wait(lock, has_news);
    }
    std::swap(*out, items_);
    notes_ = 0;
    return !out->empty() || !closed_;
  }

  // Works like Drain, but does not wait, so `out` may be empty.
  bool Take(std::vector<T>* out) {
    out->clear();
    std::lock_guard lock(mutex_);
    std::swap(*out, items_);
    notes_ = 0;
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
  bool Add(T&& item, size_t size_max, bool is_note) {
    {
      std::lock_guard lock(mutex_);
      if (closed_ || items_.size() >= size_max) return false;
      const bool was_woken = must_wake();
      items_.push_back(std::move(item));
      notes_ += is_note;
      if (was_woken || !must_wake()) return true;
    }
    ready_.notify_one();
    return true;
  }

  bool must_wake() const {
    return items_.size() > (notes_may_wait_ && notes_ < kNotesMax ? notes_ : 0);
  }

  const size_t capacity_;
  mutable std::mutex mutex_;
  std::condition_variable ready_;
  std::vector<T> items_;
  size_t notes_ = 0;  // how many of items_ are from PushNote
  bool notes_may_wait_ = false;
  bool closed_ = false;
};

}  // namespace raftkv
