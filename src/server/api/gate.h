// Checks whether a client may make a call.
//
// All calls pass the gate, whichever protocol they came by, and so do the calls that one service
// makes to another for a client. While authentication is off, this costs two atomic reads.
//
// The rights that a member knows may be out of date, because the member lags behind or the rights
// change during the call. So a member catches up with the cluster and checks again before it
// refuses a call. If rights have changed during a read, it checks again before it answers. And a
// write is checked again when it is applied (store/rights_applier.h).
//
// A member that has just started or joined goes through old states of the rights, perhaps without
// authentication. It admits no client until it has replayed those states.
#pragma once

#include <atomic>
#include <concepts>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "common/etcd_errors.h"
#include "server/api/call_rights.h"
#include "server/api/limit_answer.h"
#include "server/api/methods.h"
#include "server/api/request_path.h"
#include "server/auth/audit_log.h"
#include "server/auth/logins.h"
#include "server/auth/recent_logins.h"
#include "store/kv_store.h"
#include "store/validate.h"

namespace raftkv::server {

// Holds what the gate needs to know about a method.
struct CallKind {
  std::string_view path;  // as in the table of methods; a literal
  bool changes = false;
};

// All functions are thread-safe and don't block.
class Gate {
 public:
  struct Parts {
    RequestPath* path = nullptr;
    const store::KvStore* store = nullptr;
    Logins* logins = nullptr;
    AuditLog* audit = nullptr;      // null: there is none
    WorkerPool* readers = nullptr;  // does what would take too long for the event loop
    int txn_ops_max = 0;
    // Returns whether the member has applied all changes of rights from before its start.
    std::function<bool()> has_replayed_rights;
  };
  // Keeps the parts, which must outlive this object.
  explicit Gate(const Parts& parts) : parts_(parts) {}

  // Returns whether anybody may do anything, because authentication is known to be off.
  bool lets_all_in() const { return KnowsRights() && parts_.store->auth_stamp() == 0; }
  // Returns whether calls need neither a check nor a line in the audit log.
  bool is_open() const { return lets_all_in() && parts_.audit == nullptr; }

  // Checks and serves a call that has one request. Either finishes it with an error, or gives
  // `serve` the request, its context and a Done<Response> for the answer.
  template <typename Response, typename Request, typename Serve>
  void Pass(ServerCall* call, const CallKind& kind, Request request, const Serve& serve) const;

  // Checks a call, and gives `then` OK or the error, at once or later on another thread. Sets the
  // caller in `context`. `*context` and `*request` must live until `then` is called.
  template <typename RequestPointer, typename Then>
  void Admit(RequestContext* context, RequestPointer request, Then then) const;

  // Checks a call by the rights that this member knows now, without catching up first.
  template <typename Request>
  Status Decide(RequestContext* context, const Request& request) const;

  // Returns the caller's present rights; null if it may do everything. Streams need this because
  // they stay open when rights change.
  StatusOr<std::shared_ptr<const store::Rights>> RightsOf(RequestContext* context) const;

  // Calls `then` on another thread when this member has applied everything that was committed
  // before this call. Learners may be far behind, so they don't wait, and call `then` at once.
  void CatchUp(std::function<void(const Status&)> then) const;

  // Identifies the caller when a stream opens. The stream then stays logged in even if its token
  // expires, until the user's password changes. Does nothing if the caller is known, or can't be
  // identified yet.
  void Recognize(RequestContext* context) const;

  // Returns a token with which this member can call another one for the same user. Empty if nobody
  // is logged in.
  std::string TokenFor(const RequestContext& context) const;

  // Adds a call to the audit log if the log's level includes it. `keys` says what the call was
  // about.
  void Audit(const CallKind& kind, const RequestContext& context, std::string keys,
             const Status& result) const;

 private:
  // Holds what the gate needs until a checked call is answered.
  template <typename Request>
  struct CheckedCall {
    ServerCall* call;
    CallKind kind;
    Request request;
    std::string keys = {};  // for the audit log
    bool is_read = false;
    bool ignored_credentials = false;
  };

  // Answers the call and deletes `checked`.
  template <typename Request, typename Response>
  void Finish(CheckedCall<Request>* checked, Status status, Response* response) const;
  bool KnowsRights() const {
    if (!knows_rights_ && parts_.has_replayed_rights()) knows_rights_ = true;
    return knows_rights_;
  }
  // Returns the error for a call that arrives while this member is still replaying the rights.
  template <typename Request>
  Status TooEarlyFor(const Request& request) const;
  template <typename Response, typename Request, typename Serve>
  void PassUnjudged(ServerCall* call, const CallKind& kind, Request request,
                    const Serve& serve) const;
  // Returns whether a call about keys is allowed by a login that the protocol's server has cached,
  // and if so sets the caller. False means that the call needs the full check, not that it is
  // refused.
  template <typename Request>
  bool AllowsByShortcut(ServerCall* call, const Request& request) const;
  const RecentLogins::Login* FindLogin(const ServerCall::Shortcut& shortcut, uint64_t stamp) const;
  // Serves a call that AllowsByShortcut has allowed.
  template <typename Response, typename Request, typename Serve>
  void PassAllowed(ServerCall* call, const CallKind& kind, Request request,
                   const Serve& serve) const;
  // Identifies the caller. Returns its user, or null if it may do everything.
  StatusOr<const store::User*> FindAsker(const store::AuthState& state,
                                         RequestContext* context) const;
  template <typename Request>
  Status DecideBy(const store::AuthState& state, RequestContext* context,
                  const Request& request) const;
  template <typename Request>
  Status Validate(const Request& request) const;
  template <typename Response>
  Status Limit(RequestContext* context, Response* response) const;

  const Parts parts_;
  mutable std::atomic<bool> knows_rights_{false};
};

// Returns the keys, the user or the role that a request is about, for the audit log.
template <typename Request>
std::string KeysOf(const Request& request) {
  if constexpr (requires { request.range_end(); }) {
    if (!request.range_end().empty()) return request.key() + " to " + request.range_end();
  }
  if constexpr (requires {
                  { request.key() } -> std::convertible_to<std::string>;
                }) {
    return request.key();
  } else if constexpr (requires {
                         { request.user() } -> std::convertible_to<std::string>;
                       }) {
    return request.user();
  } else if constexpr (requires {
                         { request.name() } -> std::convertible_to<std::string>;
                       }) {
    return request.name();
  } else if constexpr (requires {
                         { request.role() } -> std::convertible_to<std::string>;
                       }) {
    return request.role();
  } else {
    return "";
  }
}
std::string KeysOf(const etcdserverpb::TxnRequest& request);

// Returns whether the call only reads, so that no command is proposed for it.
template <typename Request>
bool IsRead(const Request& /*request*/, const CallKind& kind, const RequestContext& /*context*/) {
  return !kind.changes;
}
inline bool IsRead(const etcdserverpb::TxnRequest& request, const CallKind& /*kind*/,
                   const RequestContext& context) {
  return store::IsReadOnly(request) && !context.session.present();
}

// --- Implementation ---------------------------------------------------------------------------

// Returns the error for an invalid request, which is the same whoever sends it.
template <typename Request>
Status Gate::Validate(const Request& request) const {
  if constexpr (std::same_as<Request, etcdserverpb::TxnRequest>) {
    return store::Validate(request, parts_.txn_ops_max);
  } else if constexpr (requires { store::Validate(request); }) {
    return store::Validate(request);
  } else {
    return Status::Ok();
  }
}

template <typename Request>
Status Gate::DecideBy(const store::AuthState& state, RequestContext* context,
                      const Request& request) const {
  const StatusOr<const store::User*> user = FindAsker(state, context);
  if (!Right<Request>::kNeedsUser) return Status::Ok();
  if (!user.ok()) {
    return user.status() == ErrUserNotFound() ? Right<Request>::NoSuchUser() : user.status();
  }
  if (*user == nullptr) return Status::Ok();
  return Right<Request>::Check(Asker{context->caller->user, **user}, request);
}

template <typename Request>
Status Gate::TooEarlyFor(const Request& request) const {
  if constexpr (requires { request.serializable(); }) {
    if (request.serializable()) return ErrCatchingUp();
  }
  // A learner would refuse most other calls later, too.
  const Status voting = parts_.path->CheckVoting();
  return voting.ok() ? ErrCatchingUp() : voting;
}

template <typename Request>
Status Gate::Decide(RequestContext* context, const Request& request) const {
  if constexpr (Right<Request>::kNeedsUser && !kTellsOnlyStatus<Request>) {
    const bool is_own = context->caller && context->caller->is_member();
    if (!is_own && !KnowsRights()) return TooEarlyFor(request);
  }
  if (parts_.store->auth_stamp() == 0) return Status::Ok();
  const std::shared_ptr<const store::AuthState> state = parts_.store->auth();
  if (!state->enabled()) return Status::Ok();
  Status refusal = DecideBy(*state, context, request);
  if (refusal.ok()) return refusal;
  Status invalid = Validate(request);
  return invalid.ok() ? refusal : invalid;
}

template <typename RequestPointer, typename Then>
void Gate::Admit(RequestContext* context, RequestPointer request, Then then) const {
  using Request = std::remove_cvref_t<decltype(*request)>;
  if (!kNeedsLatestRights<Request> && Decide(context, *request).ok()) {
    then(Status::Ok());
    return;
  }
  CatchUp([this, context, request = std::move(request), then = std::move(then)](
              const Status& status) { then(status.ok() ? Decide(context, *request) : status); });
}

template <typename Response>
Status Gate::Limit(RequestContext* context, Response* response) const {
  if constexpr (requires(const Asker* asker) { LimitAnswer(asker, *parts_.store, response); }) {
    const std::shared_ptr<const store::AuthState> state = parts_.store->auth();
    // A member that replays old rights may still find that authentication is on.
    if (!state->enabled() && (KnowsRights() || context->caller)) return Status::Ok();
    const StatusOr<const store::User*> user = FindAsker(*state, context);
    if (!user.ok()) return LimitAnswer(nullptr, *parts_.store, response);
    if (*user == nullptr) return Status::Ok();
    const Asker asker{context->caller->user, **user};
    return LimitAnswer(&asker, *parts_.store, response);
  } else {
    return Status::Ok();
  }
}

// Returns whether the request adds a user without a name. That fails with ErrUserEmpty too.
template <typename Request>
bool AddsNamelessUser(const Request& /*request*/) {
  return false;
}
inline bool AddsNamelessUser(const etcdserverpb::AuthUserAddRequest& request) {
  return request.name().empty();
}

// Returns the answer to a write whose credentials were ignored, because the member did not yet know
// that authentication is on. It is not the client's fault that its command named no user.
Status ExcuseIgnoredCredentials(Status status);

template <typename Response, typename Request, typename Serve>
void Gate::PassUnjudged(ServerCall* call, const CallKind& kind, Request request,
                        const Serve& serve) const {
  if (!IsRead(request, kind, call->context)) {
    const bool ignored = call->HasCredentials() && !AddsNamelessUser(request);
    serve(std::move(request), call->context, [call, ignored](Status status, Response&& response) {
      if (ignored) status = ExcuseIgnoredCredentials(std::move(status));
      call->Finish(status, &response);
    });
    return;
  }
  serve(std::move(request), call->context, [this, call](Status status, Response&& response) {
    // Authentication was turned on during the read, or this member did not know of it yet.
    const bool is_late = Right<Request>::kNeedsUser && parts_.store->auth_stamp() != 0;
    if (status.ok() && is_late) status = ErrAskAgain();
    call->Finish(status, &response);
  });
}

template <typename Request>
bool Gate::AllowsByShortcut(ServerCall* call, const Request& request) const {
  const RecentLogins::Login* login = FindLogin(call->GetShortcut(), call->context.auth_stamp);
  if (login == nullptr) return false;
  if (login->rights != nullptr && !store::Authorize(*login->rights, request).ok()) return false;
  call->context.caller = login->caller;
  return true;
}

template <typename Response, typename Request, typename Serve>
void Gate::PassAllowed(ServerCall* call, const CallKind& kind, Request request,
                       const Serve& serve) const {
  if (!IsRead(request, kind, call->context)) {
    serve(std::move(request), call->context,
          [call](Status status, Response&& response) { call->Finish(status, &response); });
    return;
  }
  serve(std::move(request), call->context, [this, call](Status status, Response&& response) {
    if (status.ok() && parts_.store->auth_stamp() != call->context.auth_stamp) {
      Request again;
      status = call->Read(&again) ? Decide(&call->context, again) : ErrAskAgain();
    }
    call->Finish(status, &response);
  });
}

template <typename Response, typename Request, typename Serve>
void Gate::Pass(ServerCall* call, const CallKind& kind, Request request, const Serve& serve) const {
  if (!kNeedsLatestRights<Request> && is_open()) {
    PassUnjudged<Response>(call, kind, std::move(request), serve);
    return;
  }
  call->context.auth_stamp = parts_.store->auth_stamp();
  if constexpr (std::derived_from<Right<Request>, ByKeys>) {
    if (AllowsByShortcut(call, request)) {
      PassAllowed<Response>(call, kind, std::move(request), serve);
      return;
    }
  }
  call->ReadCredentials();
  // A plain pointer, so that the callback fits into std::function without an allocation.
  auto* checked = new CheckedCall<Request>{call, kind, std::move(request)};
  if (parts_.audit != nullptr) checked->keys = KeysOf(checked->request);
  Admit(&call->context, &checked->request, [this, checked, serve](const Status& admitted) {
    if (!admitted.ok()) {
      Finish<Request, Response>(checked, admitted, nullptr);
      return;
    }
    const RequestContext& context = checked->call->context;
    checked->is_read = IsRead(checked->request, checked->kind, context);
    checked->ignored_credentials = !checked->is_read && !context.caller &&
                                   !context.credentials.empty() &&
                                   !AddsNamelessUser(checked->request);
    // A read keeps its request, since it is checked again if rights change meanwhile.
    const bool keeps_request = checked->is_read && Right<Request>::kNeedsUser;
    serve(keeps_request ? checked->request : std::move(checked->request), context,
          [this, checked](Status status, Response&& response) {
            Finish(checked, std::move(status), &response);
          });
  });
}

template <typename Request, typename Response>
void Gate::Finish(CheckedCall<Request>* checked, Status status, Response* response) const {
  const std::unique_ptr<CheckedCall<Request>> owner(checked);
  RequestContext* const context = &checked->call->context;
  if (status.ok() && checked->is_read) {
    const bool has_changed = parts_.store->auth_stamp() != context->auth_stamp;
    if (has_changed) status = Decide(context, checked->request);
    if (status.ok()) status = Limit(context, response);
  }
  if (checked->ignored_credentials) status = ExcuseIgnoredCredentials(std::move(status));
  Audit(checked->kind, *context, std::move(checked->keys), status);
  checked->call->Finish(status, response);
}

}  // namespace raftkv::server
