// Holds both directions of a gRPC stream to its client's rate limit.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "rpc/event_loop.h"
#include "server/admission/call_pacer.h"

namespace raftkv::server {

// Only the loop's thread may use it.
class StreamPacer {
 public:
  StreamPacer(Admission* admission, rpc::EventLoop* loop, const rpc::ConnectionOwner& client)
      : responses_(admission, loop, client), requests_(admission, loop, client) {}

  // Paces the opening of the stream, and what is sent to the client.
  CallPacer& responses() { return responses_; }

  // Returns whether the next request must wait. If so, `then` runs when it is time to ask again.
  bool DefersRequest(uint64_t bytes, std::function<void()> then) {
    if (!std::exchange(is_counted_, true)) requests_.AdmitWithinStream(bytes);
    if (requests_.is_waiting() || requests_.Defer(std::move(then))) return true;
    is_counted_ = false;
    return false;
  }
  bool is_deferring_request() const { return requests_.is_waiting(); }

 private:
  CallPacer responses_;
  CallPacer requests_;
  bool is_counted_ = false;  // the next request has been charged already
};

}  // namespace raftkv::server
