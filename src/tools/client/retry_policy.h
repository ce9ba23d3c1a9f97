// Decides which failed calls raftkvctl may send again, and what their outcome is when it gives up.
// Uses no connections and no clock (client.h has those).
#pragma once

#include <chrono>
#include <cstddef>
#include <string_view>

#include <grpcpp/support/status.h>

namespace raftkv::tools::ctl {

enum class CallKind {
  kRead,    // changes nothing: may be sent anywhere, any number of times
  kWrite,   // carries a session: the servers apply it once however often it is sent
  kOnce,    // changes something and has no session: sent once, never again
  kChange,  // as kOnce, but any endpoint will do: the next one if one can't be reached
  kProbe,   // asks one endpoint about itself, once
};

enum class Verdict {
  kDone,     // it succeeded
  kFailed,   // it failed, and definitely changed nothing
  kUnknown,  // it may or may not have taken effect, or may still
  kApplied,  // it took effect, but its answer is lost
  kRetry,    // try again, at the next endpoint if there are several
};

// Returns how long to wait after `attempts` failed attempts. Within a round over the endpoints
// there is no wait. After each round the wait is 50 ms at first, and doubles up to 800 ms.
std::chrono::milliseconds BackoffAfter(size_t attempts, size_t endpoints);

// Decides after each attempt of one call whether to try again. Not thread-safe.
class RetryPolicy {
 public:
  explicit RetryPolicy(CallKind kind) : kind_(kind) {}

  // Handles an attempt that got no connection, so that the request was not sent.
  Verdict OnNotSent();

  // Handles an attempt whose login failed with `code`, so that the request was not sent.
  Verdict OnLoginFailed(grpc::StatusCode code);

  // Handles the answer to a request that was sent. `message` identifies the errors about sessions
  // (src/common/etcd_errors.h). If the session has expired or moved on, this attempt did nothing,
  // but an earlier one may have been applied.
  //
  // UNAVAILABLE and DEADLINE_EXCEEDED leave open whether the write was proposed. Even "no leader"
  // may come after another attempt was proposed. Resending the write with its session is safe.
  // Errors from checking or applying the request are final, because the same request gets the same
  // answer. "Too many requests" means that this attempt did nothing, and so does the refusal of a
  // member change in a cluster that is not healthy enough. Both settle the call only if no earlier
  // attempt may have taken effect. After any other error the outcome is unknown.
  Verdict OnStatus(grpc::StatusCode code, std::string_view message = {});

  // Returns whether the write must be sent without a session, and only once, because the servers
  // have no room for another session.
  bool without_session() const { return without_session_; }

  // Returns the outcome when the time for the whole call is up.
  Verdict OnDeadline() const;

  // Returns how long the next attempt may take. With several endpoints, the first two get a quarter
  // of `total` each, so that an endpoint that hangs does not use up everything. The third gets the
  // rest, so that a slow but healthy call can still end.
  std::chrono::milliseconds AttemptTimeout(std::chrono::milliseconds total,
                                           std::chrono::milliseconds remaining,
                                           size_t endpoints) const;

  // Returns how long to wait before the next attempt.
  std::chrono::milliseconds Backoff(size_t endpoints) const {
    return BackoffAfter(attempts_, endpoints);
  }

 private:
  CallKind kind_;
  size_t attempts_ = 0;
  size_t timed_attempts_ = 0;  // those that sent the request, or whose login timed out
  bool may_have_taken_effect_ = false;
  bool without_session_ = false;
};

}  // namespace raftkv::tools::ctl
