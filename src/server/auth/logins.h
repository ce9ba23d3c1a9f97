// Logs users in, and finds out which user makes a request: by its token or client certificate.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <unordered_set>
#include <vector>

#include "common/shares/fair_queue.h"
#include "common/status.h"
#include "common/worker_pool.h"
#include "server/admission/rooms/memory_budget.h"
#include "server/admission/rooms/places.h"
#include "server/auth/auth_options.h"
#include "server/auth/credentials.h"
#include "server/auth/jwt.h"
#include "server/auth/password.h"
#include "server/auth/tokens.h"
#include "store/records/command.h"
#include "store/rights/auth_state.h"

namespace raftkv::server {

// All functions are thread-safe.
class Logins {
 public:
  using Clock = std::chrono::system_clock;
  template <typename T>
  using Done = std::function<void(StatusOr<T>)>;

  // Uses `jwt` to make and check JSON web tokens. If it is null, clients get simple tokens
  // (tokens.h).
  explicit Logins(const AuthOptions& options, std::unique_ptr<Jwt> jwt = nullptr,
                  Refusals* refusals = &StandaloneBudget()->refusals());
  ~Logins();  // Calls Stop.

  // Returns the user who makes a request, without checking that the user exists. A token takes
  // precedence over a certificate, and an invalid token is an error. Returns ErrUserEmpty if there
  // is neither.
  StatusOr<store::Caller> Identify(const store::AuthState& state, const Credentials& credentials);

  // Checks a password and gives `done` a token, at once or later on another thread. Fails with
  // ErrAuthFailed if the password is wrong. The check takes just as long if the user does not exist
  // or has no password, so that nobody can find out which users exist.
  void LogIn(std::shared_ptr<const store::AuthState> state, const std::string& name,
             const std::string& password, Holder holder, Done<std::string> done);

  // Returns a token with which this member can call another one for the same user. `scope` is as in
  // Tokens::Make.
  std::string TokenFor(const store::AuthState& state, const store::Caller& caller,
                       std::string_view scope = {}) const;

  // Hashes a new password on another thread. The hash of an empty password is empty, and nobody can
  // log in with it.
  void Hash(const std::string& password, Holder holder, Done<std::string> done);

  // Ends everything that still waits with ErrStopped. Idempotent.
  void Stop();

  // Returns what makes and checks simple tokens.
  Tokens* tokens() { return &tokens_; }

  // Returns how many passwords were checked with bcrypt.
  uint64_t comparisons() const { return comparisons_.load(); }

 private:
  using Verdict = std::function<void(Status)>;

  // Runs `work` on one of the workers, for which clients take turns. Refuses with
  // ErrTooManyRequests or ErrStopped.
  template <typename T>
  void Post(Holder holder, std::function<StatusOr<T>()> work, Done<T> done);
  const std::string& DummyHash();
  // Checks a password. An empty `hash` takes as long as any other, and never matches.
  void Compare(const std::string& password, const std::string& hash, Holder holder,
               Verdict verdict);
  void Conclude(const std::string& question, const Status& status);
  StatusOr<std::string> MakeToken(const store::AuthState& state, const store::Caller& caller) const;

  const AuthOptions options_;
  const std::unique_ptr<Jwt> jwt_;
  Tokens tokens_;
  const std::string own_key_;  // a secret key that never leaves this process
  std::once_flag dummy_made_;
  std::string dummy_hash_;  // the hash of nobody's password; made when it is first needed
  std::atomic<uint64_t> comparisons_{0};
  Places passwords_;  // counts those that wait for a worker or have one
  Places logins_;     // counts the callbacks in pending_
  std::atomic<bool> stopped_{false};

  // A question is an HMAC, made with own_key_, of a password and the hash to compare it with.
  std::mutex mutex_;
  std::unordered_set<std::string> right_;                // questions whose password was right
  std::map<std::string, std::vector<Verdict>> pending_;  // the callbacks that wait, by question
  FairQueue<std::function<void()>> waiting_;             // for a worker

  WorkerPool workers_;  // last: it uses all of the above
};

}  // namespace raftkv::server
