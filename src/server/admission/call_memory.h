// Admits a client's call and its requests if the memory budget has room for them.
//
// A request's cost is found from its bytes, before it is parsed. It counts until the call ends,
// because a call may wait with its request: for a leader, for a scan or for a lock. A stream's
// parsed request counts at most until the next read.
#pragma once

#include <google/protobuf/message.h>

#include <atomic>
#include <cstddef>
#include <string_view>

#include "server/admission/call_class.h"
#include "server/admission/rooms/memory_hold.h"
#include "store/validate.h"

namespace raftkv::server {

// Says what the calls of one method cost.
struct CallCost {
  static CallCost Of(CallClass kind, MemoryBudget* budget, int txn_ops_max = store::kTxnOpsMax);

  MemoryBudget* budget = StandaloneBudget();
  int txn_ops_max = store::kTxnOpsMax;
  MemoryBudget::Rank rank = MemoryBudget::kCall;
  size_t call_bytes = 0;  // what an open call takes without its request
};

// Belongs to one call. Any thread may call is_refused, and one at a time the other functions. Those
// that return a bool return false if they refuse.
class CallMemory {
 public:
  explicit CallMemory(const CallCost& cost = {})
      : cost_(cost),
        call_(cost.budget, MemoryBudget::kClients),
        renewal_(cost.budget, MemoryBudget::kRenewals),
        request_(cost.budget, MemoryBudget::kRequests) {}

  // Says whose call it is, so that a client that holds little may use the reserve.
  void SetHolder(Holder holder) {
    call_.SetHolder(holder);
    request_.SetHolder(holder);
  }
  // Counts the call itself.
  bool Open() { return Reserve(0); }
  // Counts a request in place of the previous one, and parses it as ParseGrpcRequest does. Of a large
  // transaction that is invalid, `request` gets only an excerpt (txn_excerpt.h).
  bool Parse(std::string_view bytes, google::protobuf::Message* request);
  // Counts `bytes` in place of the previous request, for a front end that converts one.
  bool Reserve(size_t bytes);
  // Stops counting a large request, while the response may still wait for its client.
  void ReleaseRequest() { request_.Resize(0); }

  // Returns whether something was refused for lack of memory, and not because it is malformed.
  bool is_refused() const { return is_refused_.load(std::memory_order_relaxed); }

 private:
  // Counts the call with `kept_bytes` among the clients, and `pool_bytes` in the pool.
  bool Hold(size_t kept_bytes, size_t pool_bytes);
  bool is_stream() const { return cost_.rank < MemoryBudget::kCall; }

  const CallCost cost_;
  MemoryHold call_;     // with its request, if that is small or may stay for long
  MemoryHold renewal_;  // a stream of renewals that found no room among the clients
  MemoryHold request_;  // any other request
  std::atomic<bool> is_refused_{false};
};

}  // namespace raftkv::server
