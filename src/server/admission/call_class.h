// Sorts the calls into classes, from which all their limits follow. api/calls/call_table.cc gives each its class.
#pragma once

#include <cstdint>

namespace raftkv::server {

enum class CallClass : uint8_t {
  // A client's rate limit applies to these.
  kRead,
  kScan,    // a read that is always large
  kWrite,   // keeps its place among the writes of its connection
  kStream,  // stays open for as long as its client likes
  kQueue,   // a stream that waits for a lock or an election, with a watch of its own
  // No rate limit holds these up. So leases stay, others go on, and an operator can lift the limit.
  kRenewal,
  kRelease,  // frees space, a lease or a lock
  kInspect,  // an operator's read
  kManage,   // an operator's change
  // These two are even admitted when memory is short.
  kProbe,   // health checks, logins and `raftkvctl doctor` need it
  kRescue,  // a change that ends an overload
};

constexpr bool IsRateLimited(CallClass kind) { return kind <= CallClass::kQueue; }
constexpr bool KeepsOrder(CallClass kind) { return kind == CallClass::kWrite; }
constexpr bool IsVital(CallClass kind) { return kind >= CallClass::kProbe; }
constexpr bool IsChange(CallClass kind) {
  using enum CallClass;
  return kind == kWrite || kind == kRelease || kind == kManage || kind == kRescue;
}
// Returns whether many clients make such calls at the same time, and each ends soon.
constexpr bool IsFrequent(CallClass kind) {
  return kind == CallClass::kRead || kind == CallClass::kWrite || kind == CallClass::kRelease;
}

}  // namespace raftkv::server
