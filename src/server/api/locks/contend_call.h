// Serves a call that waits until its client is first in the queue for a lock or an election.
//
// A client that waits for NAME has the key NAME/LEASE, with the id of its lease in hexadecimal.
// etcd's clients do the same, so they can share a queue with these calls. The client with the
// oldest key owns the lock or leads, until its key is deleted or its lease ends. Each client
// watches only the next older key, so a deletion wakes only one of them.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "common/status.h"
#include "rpc.pb.h"
#include "server/api/locks/waiting_call.h"

namespace raftkv::server {

class ContendCall : public WaitingCall {
 public:
  using WaitingCall::WaitingCall;

 protected:
  // Holds what the client asks for.
  struct Claim {
    std::string name;
    std::string value;
    int64_t lease = 0;  // 0: the call grants a new lease, which nobody renews
  };
  // Describes the client's place in the queue.
  struct Place {
    std::string key;
    int64_t created = 0;  // the revision that created the key
    int64_t lease = 0;
    etcdserverpb::ResponseHeader entered;  // from the write that put the key
    etcdserverpb::ResponseHeader owned;    // from the request that found the key to be first
  };

  // Reads the request into `claim`. Returns false if the request is not valid.
  virtual bool Parse(Claim* claim) = 0;
  virtual EncodedMessage Answer(const Place& place) = 0;
  // Returns the error for a client whose lease ended while it waited.
  virtual Status Expired() const = 0;

 private:
  void OnRequest() final;
  void OnChanged(etcdserverpb::WatchResponse&&) final {
    StopWatching();
    Look();
  }
  void OnLeft() final;
  void OnWatchFailed(const Status& status) final;

  void Enter();
  // Continues after a put whose outcome is unknown.
  void EnterAgain();
  void OnEntered(const Status& status, const etcdserverpb::TxnResponse& response);
  // Reads the key that is just before this client's in the queue.
  void Look();
  void OnLooked(const Status& status, const etcdserverpb::TxnResponse& response);
  void Own(const etcdserverpb::ResponseHeader& header);
  // Repeats `step` in a moment if the error `may_pass` or the member is stuck, and otherwise gives up.
  void RetryOrGiveUp(const Status& status, bool may_pass, void (ContendCall::*step)());
  // Ends the call with an error. Deletes its key only if the call has granted the lease itself.
  void GiveUp(const Status& status);
  RequestContext RemovalContext() const;
  etcdserverpb::TxnRequest KeyRemoval() const;

  Claim claim_;
  Place place_;
  int64_t written_ = 0;  // the revision of this call's own change of the key
  bool joined_ = false;  // the key was there before this call
  bool waited_ = false;
  bool is_delayed_ = false;        // a deletion may take effect well after the client has left
  bool may_have_entered_ = false;  // a put of the key has ended with an unknown outcome
  std::optional<std::chrono::steady_clock::time_point> stuck_since_;
};

// Returns a request that reads the oldest key in the queue for `name`, which is the owner's.
etcdserverpb::RangeRequest OldestIn(const std::string& name);

// Returns `status` as the services Lock and Election give it: with kUnknown, except for errors
// that say that trying again may help.
Status AsQueueError(const Status& status);

}  // namespace raftkv::server
