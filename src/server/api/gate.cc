#include "server/api/gate.h"

#include "common/errors/reason.h"
#include "common/etcd_errors.h"

namespace raftkv::server {
namespace {

using FirstCheck = GateNotes::FirstCheck;

// Returns whether a level of the audit log includes a call.
bool IsWanted(AuditLevel level, const CallSpec& spec) {
  if (level == AuditLevel::kAll || spec.path.starts_with("/etcdserverpb.Auth/")) return true;
  return level == AuditLevel::kWrite && IsChange(spec.kind);
}

std::unique_ptr<google::protobuf::Message> CopyOfRequest(const google::protobuf::Message& request) {
  std::unique_ptr<google::protobuf::Message> copy(request.New());
  copy->CopyFrom(request);
  return copy;
}

// Marks a write that goes on without a user although its client sent credentials. See Gate::Finish.
void NoteIgnoredCredentials(ServerCall* call, const google::protobuf::Message& request) {
  // Adding a user without a name fails with ErrUserEmpty too, and trying again would not help.
  using UserAdd = etcdserverpb::AuthUserAddRequest;
  const bool adds_nameless_user = request.GetDescriptor() == UserAdd::descriptor() &&
                                  static_cast<const UserAdd&>(request).name().empty();
  if (!adds_nameless_user) call->context.ignored_credentials = true;
}

// Notes what Gate::Finish needs to know about a call that a full check has admitted.
void NoteFullCheck(ServerCall* call, const google::protobuf::Message& request) {
  GateNotes& notes = call->gate_notes;
  if (notes.is_read) {
    if (notes.spec->rules->needs_user) notes.request = CopyOfRequest(request);
  } else if (!call->context.caller && !call->context.credentials.empty()) {
    NoteIgnoredCredentials(call, request);
  }
}

// Returns the request of a read, for the second check. Returns null if authentication was off at the
// first check: the request and its credentials are not kept then, so the client must try again.
std::unique_ptr<google::protobuf::Message> RecallRequest(ServerCall* call) {
  GateNotes& notes = call->gate_notes;
  if (notes.first_check != FirstCheck::kCachedLogin) return std::move(notes.request);
  // A front end that caches logins keeps the request's bytes.
  std::unique_ptr<google::protobuf::Message> request = notes.spec->rules->MakeRequest();
  if (!call->Read(request.get())) return nullptr;
  return request;
}

}  // namespace

// --- The first check --------------------------------------------------------------------------

bool Gate::AdmitAtOnce(ServerCall* call, const Message& request, bool is_starting) const {
  GateNotes& notes = call->gate_notes;
  const CallSpec& spec = *notes.spec;
  const bool must_wait = spec.Has(kLatestRights) || is_starting;
  if (!must_wait && is_open()) {
    notes.first_check = FirstCheck::kAuthIsOff;
    if (!notes.is_read && call->HasCredentials()) NoteIgnoredCredentials(call, request);
    return true;
  }
  // Takes the stamp before the rights, so that the second check notices any change in between.
  notes.auth_stamp = parts_.store->auth_stamp();
  if (!must_wait && AdmitByCachedLogin(call, request)) {
    notes.first_check = FirstCheck::kCachedLogin;
    return true;
  }
  call->ReadCredentials();
  if (parts_.audit != nullptr) notes.keys = spec.rules->Keys(request);
  if (must_wait || !Decide(spec, &call->context, request).ok()) return false;
  NoteFullCheck(call, request);
  return true;
}

bool Gate::AdmitByCachedLogin(ServerCall* call, const Message& request) const {
  const RequestRules& rules = *call->gate_notes.spec->rules;
  if (!rules.is_about_keys) return false;
  const RecentLogins::Login* login = FindLogin(call->GetShortcut(), call->gate_notes.auth_stamp);
  if (login == nullptr) return false;
  if (login->rights != nullptr && !rules.CheckKeys(*login->rights, request).ok()) return false;
  call->context.caller = login->caller;
  return true;
}

void Gate::AdmitLater(ServerCall* call, const Message& request, bool is_starting,
                      std::function<void(Message&&)> serve) const {
  const CallSpec& spec = *call->gate_notes.spec;
  const std::shared_ptr<Message> waiting = CopyOfRequest(request);
  const auto then = [this, call, waiting, serve = std::move(serve)](const Status& admitted) {
    if (!admitted.ok()) return Finish(call, admitted, /*response=*/nullptr, /*limit=*/nullptr);
    NoteFullCheck(call, *waiting);
    serve(std::move(*waiting));
  };
  if (is_starting) return Admit(spec, &call->context, waiting, then);
  DecideOrCatchUp(spec, &call->context, waiting, /*may_pass=*/false, then);
}

// --- The second check, and the answer ---------------------------------------------------------

void Gate::Finish(ServerCall* call, Status status, AnyResponse response,
                  AnswerLimiter limit) const {
  GateNotes& notes = call->gate_notes;
  if (status.ok()) {
    if (notes.is_read) status = CheckReadAgain(call, response, limit);
  } else if (call->context.ignored_credentials && status.reason() == Reason::kUserEmpty) {
    // The write failed its second check, when it was applied. It named no user only because this
    // member did not yet know that authentication is on, which is not the client's fault.
    status = ErrAskAgain();
  }
  if (parts_.audit != nullptr) Audit(*notes.spec, call->context, std::move(notes.keys), status);
  call->Finish(status, std::move(response));
}

Status Gate::CheckReadAgain(ServerCall* call, const AnyResponse& response,
                            AnswerLimiter limit) const {
  const GateNotes& notes = call->gate_notes;
  RequestContext* const context = &call->context;
  if (parts_.store->auth_stamp() != notes.auth_stamp) {
    if (notes.spec->rules->needs_user) {
      const std::unique_ptr<Message> request = RecallRequest(call);
      if (request == nullptr) return ErrAskAgain();
      RAFTKV_RETURN_IF_ERROR(Decide(*notes.spec, context, *request));
    } else {
      Recognize(context);  // anybody may make this call, but the audit log names the user
    }
  }
  // With authentication off, no credentials were read, so Limit would treat even root as logged out.
  if (limit == nullptr || notes.first_check == FirstCheck::kAuthIsOff) return Status::Ok();
  return Limit(context, response, limit);
}

Status Gate::Limit(RequestContext* context, const AnyResponse& response,
                   AnswerLimiter limit) const {
  const std::shared_ptr<const store::AuthState> state = parts_.store->auth();
  // Skip the limit only if authentication is known to be off. A replay may yet turn it on.
  if (!state->enabled() && (KnowsRights() || context->caller)) return Status::Ok();
  const StatusOr<const store::User*> user = FindNonRootUser(*state, context);
  if (!user.ok()) return LimitWhole(limit, nullptr, *parts_.store, response);
  if (*user == nullptr) return Status::Ok();
  const NonRootUser caller{context->caller->user, **user};
  return LimitWhole(limit, &caller, *parts_.store, response);
}

// --- Deciding by the rights -------------------------------------------------------------------

Status Gate::Decide(const CallSpec& spec, RequestContext* context, const Message& request) const {
  const RequestRules& rules = *spec.rules;
  if (rules.needs_user && !spec.Has(kKnownRights)) {
    const bool is_own = context->caller && context->caller->is_member();
    if (!is_own && !KnowsRights()) return TooEarlyFor(request);
  }
  if (parts_.store->auth_stamp() == 0) return Status::Ok();
  const std::shared_ptr<const store::AuthState> state = parts_.store->auth();
  if (!state->enabled()) return Status::Ok();
  // Identifies the caller even if anybody may make the call, because the audit log names the user.
  const StatusOr<const store::User*> user = FindNonRootUser(*state, context);
  if (!rules.needs_user || (user.ok() && *user == nullptr)) return Status::Ok();
  Status refusal =
      user.ok() ? rules.Check({context->caller->user, **user}, request) : user.status();
  if (!user.ok() && user.status().reason() == Reason::kUserNotFound) refusal = rules.NoSuchUser();
  if (refusal.ok()) return refusal;
  Status invalid = rules.Validate(request, parts_.txn_ops_max);
  return invalid.ok() ? refusal : invalid;
}

void Gate::Admit(const CallSpec& spec, RequestContext* context,
                 std::shared_ptr<const Message> request,
                 std::function<void(const Status&)> then) const {
  if (!MustAwaitStart(spec, *context))
    return DecideOrCatchUp(spec, context, std::move(request), /*may_pass=*/true, std::move(then));
  const auto decide = [this, &spec, context, request = std::move(request),
                       then = std::move(then)](const Status& replayed) {
    if (!replayed.ok()) return then(replayed);
    DecideOrCatchUp(spec, context, request, /*may_pass=*/true, then);
  };
  parts_.path->AwaitStart(*context, [this, decide](const Status& replayed) {
    parts_.readers->Post([decide, replayed] { decide(replayed); });
  });
}

void Gate::DecideOrCatchUp(const CallSpec& spec, RequestContext* context,
                           std::shared_ptr<const Message> request, bool may_pass,
                           std::function<void(const Status&)> then) const {
  if (may_pass && !spec.Has(kLatestRights) && Decide(spec, context, *request).ok())
    return then(Status::Ok());
  CatchUp(context->holder(), [this, &spec, context, request = std::move(request),
                              then = std::move(then)](const Status& caught_up) {
    then(caught_up.ok() ? Decide(spec, context, *request) : caught_up);
  });
}

Status Gate::TooEarlyFor(const Message& request) const {
  using Range = etcdserverpb::RangeRequest;
  if (request.GetDescriptor() == Range::descriptor() &&
      static_cast<const Range&>(request).serializable()) {
    return ErrCatchingUp();
  }
  // A learner would refuse most other calls later, too.
  const Status voting = parts_.path->CheckVoting();
  return voting.ok() ? ErrCatchingUp() : voting;
}

StatusOr<const store::User*> Gate::FindNonRootUser(const store::AuthState& state,
                                                   RequestContext* context) const {
  if (!context->caller) {
    RAFTKV_ASSIGN_OR_RETURN(context->caller, parts_.logins->Identify(state, context->credentials));
  }
  const store::Caller& caller = *context->caller;
  if (caller.is_member()) return nullptr;
  const store::User* user = state.FindUser(caller.user);
  // A token becomes invalid when its user is deleted; a certificate still names the user.
  if (caller.credential != 0 && (user == nullptr || caller.credential != user->credential)) {
    return ErrInvalidAuthToken();
  }
  if (user == nullptr) return ErrUserNotFound();
  return user->rights->is_root ? nullptr : user;
}

const RecentLogins::Login* Gate::FindLogin(const ServerCall::Shortcut& shortcut,
                                           uint64_t stamp) const {
  const auto& [token, recent] = shortcut;
  if (recent == nullptr || stamp == 0 || parts_.audit != nullptr || !KnowsRights()) return nullptr;
  if (const auto* login = recent->Find(token, stamp, RecentLogins::Clock::now())) return login;
  RequestContext context;
  context.credentials.token = token;
  const StatusOr<std::shared_ptr<const store::Rights>> rights = RightsOf(&context);
  // Without a caller, authentication has just been turned off.
  if (!rights.ok() || !context.caller) return nullptr;
  return recent->Add(token, {*context.caller, *rights});
}

StatusOr<std::shared_ptr<const store::Rights>> Gate::RightsOf(RequestContext* context) const {
  const std::shared_ptr<const store::AuthState> state = parts_.store->auth();
  if (!state->enabled()) return std::shared_ptr<const store::Rights>();
  RAFTKV_ASSIGN_OR_RETURN(const store::User* user, FindNonRootUser(*state, context));
  return user == nullptr ? nullptr : user->rights;
}

void Gate::Recognize(RequestContext* context) const {
  if (context->caller || parts_.store->auth_stamp() == 0) return;
  const StatusOr<store::Caller> caller =
      parts_.logins->Identify(*parts_.store->auth(), context->credentials);
  if (caller.ok()) context->caller = *caller;
}

std::string Gate::TokenFor(const RequestContext& context, std::string_view scope) const {
  if (!context.caller || parts_.store->auth_stamp() == 0) return "";
  return parts_.logins->TokenFor(*parts_.store->auth(), *context.caller, scope);
}

void Gate::CatchUp(Holder holder, std::function<void(const Status&)> then) const {
  if (const Status status = parts_.path->CheckVoting(); !status.ok()) {
    // A new leader may have overwritten the entry that has_replayed_rights waits for. So a learner
    // catches up in the background, which opens the gate for later calls.
    if (!KnowsRights()) {
      parts_.path->Barrier(ReadNeeds::kSettings, [this](const Status& caught_up) {
        if (caught_up.ok()) knows_rights_ = true;
      });
    }
    then(Status::Ok());
    return;
  }
  // Checking a token may take too long for the event loop, on which the barrier ends.
  const auto go_on = [this, then = std::move(then)](const Status& status) {
    if (status.ok()) knows_rights_ = true;
    parts_.readers->Post([then, status] { then(status); });
  };
  parts_.path->Barrier(ReadNeeds::kSettings, go_on, /*timeout=*/{}, holder);
}

void Gate::Audit(const CallSpec& spec, const RequestContext& context, std::string keys,
                 const Status& result) const {
  if (parts_.audit == nullptr) return;
  if (!IsRefusedByRights(result) && !IsWanted(parts_.audit->level(), spec)) return;
  AuditEntry entry;
  entry.time = std::chrono::system_clock::now();
  entry.call = spec.path;
  if (context.caller) entry.user = context.caller->user;
  entry.address = context.credentials.address;
  entry.certificate_name = context.credentials.certificate_name;
  entry.keys = std::move(keys);
  entry.result = result;
  parts_.audit->Add(std::move(entry));
}

}  // namespace raftkv::server
