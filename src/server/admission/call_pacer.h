// Holds one call to the limits of `raftkvctl limit`.
//
// The front ends hold calls back before any method sees them. So a waiting call takes no thread and
// no place in a queue, and the calls that a service makes for a client are not counted again.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/machine/task_loop.h"
#include "server/admission/admission.h"
#include "server/admission/pace.h"

namespace raftkv::server {

// Only the loop's thread may use it.
class CallPacer {
 public:
  CallPacer(Admission* admission, TaskLoop* loop, rpc::ConnectionOwner client)
      : admission_(admission), loop_(loop), client_(std::move(client)) {}
  ~CallPacer();
  CallPacer(const CallPacer&) = delete;
  CallPacer& operator=(const CallPacer&) = delete;

  // Counts the call, or returns why it is refused. `timeout` is how long its client waits.
  Status Admit(uint64_t request_bytes, bool is_stream, Pace pace,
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

  Admission* const admission_;
  TaskLoop* const loop_;
  const rpc::ConnectionOwner client_;
  std::optional<uint64_t> prepaid_bytes_;  // until a call that is no stream has its response
  bool is_deletion_ = false;
  TaskLoop::Clock::time_point until_;
  uint64_t limits_version_ = 0;  // of the limits that `until_` was computed from
  TaskLoop::Timer timer_;
  std::function<void()> then_;
};

}  // namespace raftkv::server
