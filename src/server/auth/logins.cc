#include "server/auth/logins.h"

#include <openssl/rand.h>

#include <utility>

#include "common/etcd_errors.h"
#include "server/auth/hmac.h"
#include "server/auth/recent_logins.h"

namespace raftkv::server {
namespace {

constexpr size_t kRightMax = 10'000;

std::string RandomKey() {
  std::string key(32, '\0');
  RAND_bytes(reinterpret_cast<unsigned char*>(key.data()), static_cast<int>(key.size()));
  return key;
}

}  // namespace

Logins::Logins(const AuthOptions& options, std::unique_ptr<Jwt> jwt, Refusals* refusals)
    : options_(options),
      jwt_(std::move(jwt)),
      // Tokens does not see the uses that RecentLogins answers, so the last one may be that late.
      tokens_(options_.token_ttl + RecentLogins::Period(1)),
      own_key_(RandomKey()),
      passwords_(Places::kPasswords, refusals),
      logins_(Places::kLogins, refusals),
      workers_(options_.bcrypt_threads, "logins") {}

Logins::~Logins() { Stop(); }

void Logins::Stop() {
  stopped_ = true;
  workers_.Stop();
}

// --- Users of requests ------------------------------------------------------------------------

StatusOr<store::Caller> Logins::Identify(const store::AuthState& state,
                                         const Credentials& credentials) {
  const std::string& token = credentials.token;
  if (token.empty()) {
    if (options_.certificates_name_users && !credentials.certificate_name.empty()) {
      return store::Caller{credentials.certificate_name};
    }
    return ErrUserEmpty();
  }
  // Members call each other with simple tokens, even if clients use JSON web tokens.
  const std::string& scope = credentials.scope;
  if (jwt_ == nullptr || token.find('.') == std::string::npos || !scope.empty()) {
    RAFTKV_ASSIGN_OR_RETURN(store::Caller caller,
                            scope.empty() ? tokens_.Check(state, token, Clock::now())
                                          : tokens_.CheckScoped(state, token, scope, Clock::now()));
    // Tokens without a credential come from members, for users with a certificate.
    if (caller.credential == 0 && !options_.certificates_name_users) return ErrInvalidAuthToken();
    return caller;
  }
  RAFTKV_ASSIGN_OR_RETURN(const Jwt::Claims claims, jwt_->Check(token, Clock::now()));
  if (claims.revision < state.revision()) return ErrAuthOldRevision();
  // This member may not know of a new password yet. Then the write is refused when it is applied.
  const store::User* user = state.FindUser(claims.user);
  return store::Caller{claims.user, user == nullptr ? 0 : user->credential};
}

StatusOr<std::string> Logins::MakeToken(const store::AuthState& state,
                                        const store::Caller& caller) const {
  if (jwt_ == nullptr) return tokens_.Make(state, caller, Clock::now());
  return jwt_->Make({caller.user, state.revision()}, Clock::now());
}

std::string Logins::TokenFor(const store::AuthState& state, const store::Caller& caller,
                             std::string_view scope) const {
  return tokens_.Make(state, caller, Clock::now(), scope);
}

// --- Passwords --------------------------------------------------------------------------------

template <typename T>
void Logins::Post(Holder holder, std::function<StatusOr<T>()> work, Done<T> done) {
  if (const Status room = passwords_.Enter(holder); !room.ok()) return done(room);
  {
    const std::lock_guard lock(mutex_);
    waiting_.Push(holder, /*cost=*/1,
                  [this, holder, work = std::move(work), done = std::move(done)] {
                    StatusOr<T> result = stopped_ ? StatusOr<T>(ErrStopped()) : work();
                    passwords_.Leave(holder);
                    done(std::move(result));
                  });
  }
  workers_.Post([this] {
    std::unique_lock lock(mutex_);
    const std::function<void()> next = waiting_.Pop();
    lock.unlock();
    next();
  });
}

void Logins::Hash(const std::string& password, Holder holder, Done<std::string> done) {
  if (password.empty()) {
    done(std::string());
    return;
  }
  Post<std::string>(
      holder, [this, password] { return HashPassword(password, options_.bcrypt_cost); },
      std::move(done));
}

const std::string& Logins::DummyHash() {
  std::call_once(dummy_made_, [this] {
    dummy_hash_ = HashPassword("nobody's password", options_.bcrypt_cost).value();
  });
  return dummy_hash_;
}

// Compares equal passwords only once: many clients of one user may log in at the same time, for
// example after a restart.
void Logins::Compare(const std::string& password, const std::string& hash, Holder holder,
                     Verdict verdict) {
  const std::string question = HmacSha256(own_key_, hash + '\0' + password);
  {
    std::unique_lock lock(mutex_);
    const bool is_known = right_.contains(question);
    const Status room = is_known ? Status::Ok() : logins_.Enter(holder);
    if (is_known || !room.ok()) {
      lock.unlock();
      return verdict(room);
    }
    std::vector<Verdict>& others = pending_[question];
    others.emplace_back([this, holder, verdict = std::move(verdict)](const Status& status) {
      logins_.Leave(holder);
      verdict(status);
    });
    if (others.size() > 1) return;
  }
  Post<bool>(
      holder,
      [this, password, hash]() -> StatusOr<bool> {
        ++comparisons_;
        const bool is_right = IsPassword(password, hash.empty() ? DummyHash() : hash);
        return is_right && !hash.empty();
      },
      [this, question](const StatusOr<bool>& is_right) {
        Conclude(question, !is_right.ok() ? is_right.status()
                           : *is_right    ? Status::Ok()
                                          : ErrAuthFailed());
      });
}

void Logins::Conclude(const std::string& question, const Status& status) {
  std::vector<Verdict> verdicts;
  {
    std::lock_guard lock(mutex_);
    verdicts = std::move(pending_.extract(question).mapped());
    if (right_.size() >= kRightMax) right_.clear();
    if (status.ok()) right_.insert(question);
  }
  for (const Verdict& verdict : verdicts) verdict(status);
}

void Logins::LogIn(std::shared_ptr<const store::AuthState> state, const std::string& name,
                   const std::string& password, Holder holder, Done<std::string> done) {
  // Refused at once, so that large requests don't take memory while they wait. This does not tell
  // whether the user exists.
  constexpr size_t kTypedBytesMax = 4096;
  if (password.size() > kTypedBytesMax || name.size() > store::kNameBytesMax) {
    done(ErrAuthFailed());
    return;
  }
  const store::User* user = state->FindUser(name);
  // If the password changes meanwhile, the token belongs to the old one and is invalid.
  const store::Caller caller{name, user == nullptr ? 0 : user->credential};
  Compare(password, user == nullptr ? "" : user->password_hash, holder,
          [this, state = std::move(state), caller, done = std::move(done)](Status status) {
            if (status.ok()) {
              done(MakeToken(*state, caller));
            } else {
              done(std::move(status));
            }
          });
}

}  // namespace raftkv::server
