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
// authentication. It admits no client until it has replayed those states. Its keys go through old
// states too, so calls first wait for Replica::has_replayed.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include "server/api/methods.h"
#include "server/api/request_path.h"
#include "server/api/request_rules.h"
#include "server/auth/audit_log.h"
#include "server/auth/logins.h"
#include "server/auth/recent_logins.h"
#include "store/kv_store.h"

namespace raftkv::server {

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
  bool auth_is_off() const { return KnowsRights() && parts_.store->auth_stamp() == 0; }
  // Returns whether calls need neither a check nor a line in the audit log.
  bool is_open() const { return auth_is_off() && parts_.audit == nullptr; }

  // Checks and serves a call that has one request. Either finishes it with an error, or gives
  // `serve` the request, its context and a Done<Result> for the answer. Every call takes the same
  // steps: the first check (AdmitAtOnce, or else AdmitLater), `serve`, and Finish.
  template <typename Result, typename Request, typename Serve>
  void Pass(ServerCall* call, const CallSpec& spec, Request request, const Serve& serve) const;

  // Checks a call, and gives `then` OK or the error, at once or later on another thread. Sets the
  // caller in `context`. `*context` must live until `then` is called.
  void Admit(const CallSpec& spec, RequestContext* context,
             std::shared_ptr<const google::protobuf::Message> request,
             std::function<void(const Status&)> then) const;

  // Checks a call by the rights that this member knows now, without catching up first.
  Status Decide(const CallSpec& spec, RequestContext* context,
                const google::protobuf::Message& request) const;

  // Returns the caller's present rights; null if it may do everything. Streams need this because
  // they stay open when rights change.
  StatusOr<std::shared_ptr<const store::Rights>> RightsOf(RequestContext* context) const;

  // Calls `then` on another thread when this member has applied the changes of rights committed
  // before this call. Learners may be far behind, so they don't wait, and call `then` at once.
  void CatchUp(Holder holder, std::function<void(const Status&)> then) const;

  // Identifies the caller when a stream opens. The stream then stays logged in even if its token
  // expires, until the user's password changes. Does nothing if the caller is known, or can't be
  // identified yet.
  void Recognize(RequestContext* context) const;

  // Returns a token with which this member can call another one for the same user. Empty if nobody
  // is logged in. `scope` is as in Tokens::Make.
  std::string TokenFor(const RequestContext& context, std::string_view scope = {}) const;

  // Adds a call to the audit log if the log's level includes it. `keys` says what the call was
  // about.
  void Audit(const CallSpec& spec, const RequestContext& context, std::string keys,
             const Status& result) const;

 private:
  using Message = google::protobuf::Message;

  // Checks a call by the rights that this member knows now. False does not mean that the call is
  // refused, but that the member must catch up first.
  bool AdmitAtOnce(ServerCall* call, const Message& request, bool is_starting) const;
  // Returns whether a call about keys is allowed by a login that the front end has cached, and if
  // so sets the caller. False means that the call needs the full check.
  bool AdmitByCachedLogin(ServerCall* call, const Message& request) const;
  // Ends every call that was given to Pass: checks a read again, writes the audit log, and answers.
  void Finish(ServerCall* call, Status status, AnyResponse response, AnswerLimiter limit) const;
  // Checks a read again if rights have changed since the first check, and limits its answer.
  Status CheckReadAgain(ServerCall* call, const AnyResponse& response, AnswerLimiter limit) const;
  Status Limit(RequestContext* context, const AnyResponse& response, AnswerLimiter limit) const;

  // Does what Admit does once the member has started. `may_pass` is false if Decide has just refused.
  void DecideOrCatchUp(const CallSpec& spec, RequestContext* context,
                       std::shared_ptr<const Message> request, bool may_pass,
                       std::function<void(const Status&)> then) const;
  // Checks the call as Admit does. Then finishes it with an error, or gives `serve` a copy of the request.
  void AdmitLater(ServerCall* call, const Message& request, bool is_starting,
                  std::function<void(Message&&)> serve) const;
  bool MustAwaitStart(const CallSpec& spec, const RequestContext& context) const {
    return !spec.Has(kBeforeReplay) && parts_.path->IsStartingFor(context);
  }

  bool KnowsRights() const {
    if (!knows_rights_ && parts_.has_replayed_rights()) knows_rights_ = true;
    return knows_rights_;
  }
  // Returns the error for a call that arrives while this member is still replaying the rights.
  Status TooEarlyFor(const Message& request) const;
  // Identifies the caller. Returns its user, or null if it may do everything.
  StatusOr<const store::User*> FindNonRootUser(const store::AuthState& state,
                                               RequestContext* context) const;
  const RecentLogins::Login* FindLogin(const ServerCall::Shortcut& shortcut, uint64_t stamp) const;

  const Parts parts_;
  mutable std::atomic<bool> knows_rights_{false};
};

template <typename Result, typename Request, typename Serve>
void Gate::Pass(ServerCall* call, const CallSpec& spec, Request request, const Serve& serve) const {
  call->gate_notes.spec = &spec;
  call->gate_notes.is_read = IsRead(request, spec.kind, call->context);
  const auto serve_and_finish = [this, call, serve](Message&& admitted) {
    // Captures only two pointers, which std::function holds without an allocation.
    const auto finish = [this, call](Status status, Result&& result) {
      Finish(call, std::move(status), &result, AnswerLimiterOf<FieldsOf<Result>>());
    };
    Status valid = call->gate_notes.spec->rules->Validate(admitted, parts_.txn_ops_max);
    if (!valid.ok()) return finish(std::move(valid), {});
    serve(static_cast<Request&&>(admitted), call->context, finish);
  };
  const bool is_starting = MustAwaitStart(spec, call->context);
  if (AdmitAtOnce(call, request, is_starting)) return serve_and_finish(std::move(request));
  AdmitLater(call, request, is_starting, serve_and_finish);
}

}  // namespace raftkv::server
