// Enforces the limits of `raftkvctl limit` at this member.
//
// The front ends hold calls back before any method sees them. So a waiting call takes no thread and
// no place in a queue, and the calls that a service makes for a client are not counted again.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/machine/memory_budget.h"
#include "common/machine/mutex.h"
#include "rpc/event_loop.h"
#include "server/activity/client_rates.h"
#include "server/auth/credentials.h"
#include "store/kv_store.h"

namespace raftkv::server {

class CallPacer;

// Thread-safe.
class RateLimiter {
 public:
  // Returns the user whom credentials prove, or "".
  using FindUser = std::function<std::string(const Credentials&)>;

  // `store` and `memory` must outlive this object.
  RateLimiter(const store::KvStore* store, const MemoryBudget* memory, FindUser find_user)
      : store_(store), memory_(memory), find_user_(std::move(find_user)) {}

  // Returns whether any client may have a limit. Without rules, that takes one atomic read.
  bool is_active() const {
    const uint64_t stamp = store_->rules_stamp();
    return stamp != 0 && stamp != stamp_without_limits_.load(std::memory_order_relaxed);
  }
  // Returns whose limits a call is subject to.
  rpc::ConnectionOwner ClientOf(const Credentials& credentials) const;
  std::vector<raftkvpb::ClientLimit> LimitsOf(const rpc::ConnectionOwner& client);

  uint64_t delayed_calls() const { return delayed_calls_; }
  uint64_t refused_calls() const { return refused_calls_; }

 private:
  friend class CallPacer;

  // Returns the rates, with the limits that are in force.
  ClientRates& CurrentRates() RAFTKV_LOCK_RULE(requires_capability(mutex_));

  const store::KvStore* const store_;
  const MemoryBudget* const memory_;
  const FindUser find_user_;
  std::atomic<uint64_t> stamp_without_limits_{0};  // of rules that are only quotas
  std::atomic<uint64_t> delayed_calls_{0};
  std::atomic<uint64_t> refused_calls_{0};

  Mutex mutex_;
  ClientRates rates_ RAFTKV_GUARDED_BY(mutex_);
  uint64_t stamp_ RAFTKV_GUARDED_BY(mutex_) = 0;
};

// Holds one call to its client's rate. Only the loop's thread may use it.
class CallPacer {
 public:
  CallPacer(RateLimiter* limiter, rpc::EventLoop* loop, rpc::ConnectionOwner client)
      : limiter_(limiter), loop_(loop), client_(std::move(client)) {}
  ~CallPacer();
  CallPacer(const CallPacer&) = delete;
  CallPacer& operator=(const CallPacer&) = delete;

  // Counts the call, or returns why it is refused. `timeout` is how long its client waits.
  Status Admit(uint64_t request_bytes, bool is_stream,
               std::optional<std::chrono::nanoseconds> timeout);
  // Counts a further request within a stream.
  void AdmitWithinStream(uint64_t request_bytes);
  // Counts a response, or a piece of one.
  void Charge(uint64_t bytes);

  // Returns whether the call must wait for what was counted. If so, `then` runs after that, and may
  // destroy this object.
  bool Defer(std::function<void()> then);
  // Drops what Defer was given. Returns whether that was still waiting.
  bool Cancel();
  bool is_waiting() const { return then_ != nullptr; }

 private:
  void SetTimer();
  void OnTimer();

  RateLimiter* const limiter_;
  rpc::EventLoop* const loop_;
  const rpc::ConnectionOwner client_;
  std::optional<uint64_t> prepaid_bytes_;  // until a call that is no stream has its response
  rpc::EventLoop::Clock::time_point until_;
  uint64_t limits_version_ = 0;  // of the limits that `until_` was computed from
  rpc::EventLoop::Timer timer_;
  std::function<void()> then_;
};

}  // namespace raftkv::server
