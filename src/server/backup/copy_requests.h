// Keeps the requests of `raftkvctl backup now`, which asks again and again until its copy is done.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <mutex>

#include "common/status.h"

namespace raftkv::server {

// Each request gets the next ticket, and one copy serves all that came before it. Thread-safe.
class CopyRequests {
 public:
  // Adds the request if it is new. Returns the revision of its copy, or 0 if that is not done.
  StatusOr<int64_t> Ask(uint64_t id) {
    constexpr size_t kRequestsMax = 256;
    const std::lock_guard lock(mutex_);
    const auto known = std::ranges::find(requests_, id, &Request::id);
    if (known != requests_.end()) return known->outcome;
    if (requests_.size() == kRequestsMax) requests_.pop_front();
    requests_.push_back({id, ++last_ticket_});
    return int64_t{0};
  }

  // Returns the last ticket if it is still open, else 0.
  uint64_t open_ticket() const {
    const std::lock_guard lock(mutex_);
    return last_ticket_ > settled_ ? last_ticket_ : 0;
  }

  // Settles the open requests up to `ticket`. Returns whether there were any.
  bool Settle(uint64_t ticket, const StatusOr<int64_t>& outcome) {
    const std::lock_guard lock(mutex_);
    if (ticket <= settled_) return false;
    for (Request& request : requests_) {
      if (request.ticket > settled_ && request.ticket <= ticket) request.outcome = outcome;
    }
    settled_ = ticket;
    return true;
  }

  // Call it when this member no longer leads. Whoever still waits then asks the next leader.
  void Clear() {
    const std::lock_guard lock(mutex_);
    requests_.clear();
    settled_ = last_ticket_;
  }

 private:
  struct Request {
    uint64_t id = 0;
    uint64_t ticket = 0;
    StatusOr<int64_t> outcome = int64_t{0};
  };

  mutable std::mutex mutex_;
  std::deque<Request> requests_;
  uint64_t last_ticket_ = 0;
  uint64_t settled_ = 0;
};

}  // namespace raftkv::server
