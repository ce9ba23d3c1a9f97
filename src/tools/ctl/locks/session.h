// Renews a lease in the background, for a lock or an election.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <stop_token>
#include <thread>

#include "common/status.h"
#include "rpc.pb.h"
#include "tools/client/client.h"

namespace raftkv::tools::ctl {

// Renews a lease once. A lease that does not exist has TTL 0 in the response.
CallResult RenewLease(Client* client, int64_t id, etcdserverpb::LeaseKeepAliveResponse* response);

class Session {
 public:
  // Grants a lease of at least `ttl_s` seconds and starts to renew it. `client` must outlive the
  // session; only the calling thread uses the client.
  static StatusOr<std::unique_ptr<Session>> Start(Client* client, int64_t ttl_s);
  // Revokes the lease, which deletes its keys. If no answer comes in time, the keys are deleted
  // when the lease expires.
  ~Session();
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  int64_t lease() const { return lease_; }
  // Returns a token that stops when the lease is gone or may be gone, that is, when its TTL has
  // passed since the last successful renewal was sent. The servers start counting later, so this is
  // never too late.
  std::stop_token lost() const { return lost_.get_token(); }

 private:
  using Time = std::chrono::steady_clock::time_point;

  Session(Client* client, const etcdserverpb::LeaseGrantResponse& grant, Time granted);
  void Renew(const std::stop_token& stop, std::chrono::seconds ttl);
  // Waits for the lease to end. Runs on a thread of its own, because a renewal may hang beyond the
  // end of the lease.
  void WaitForEnd(const std::stop_token& stop);

  Client* const client_;
  const int64_t lease_;
  std::stop_source lost_;
  std::atomic<Time> ends_;  // the lease lasts at least until then
  std::jthread renewing_;
  std::jthread waiting_;
};

}  // namespace raftkv::tools::ctl
