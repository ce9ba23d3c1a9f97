#include "server/api/gate.h"

#include <set>

namespace raftkv::server {
namespace {

void CollectKeys(const etcdserverpb::TxnRequest& request, std::set<std::string>* keys) {
  for (const auto& compare : request.compare()) keys->insert(KeysOf(compare));
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const etcdserverpb::RequestOp& op : *branch) {
      if (op.has_request_range()) keys->insert(KeysOf(op.request_range()));
      if (op.has_request_put()) keys->insert(KeysOf(op.request_put()));
      if (op.has_request_delete_range()) keys->insert(KeysOf(op.request_delete_range()));
      if (op.has_request_txn()) CollectKeys(op.request_txn(), keys);
    }
  }
}

// Returns whether a level of the audit log includes a call.
bool IsWanted(AuditLevel level, const CallKind& kind) {
  if (level == AuditLevel::kAll || kind.path.starts_with("/etcdserverpb.Auth/")) return true;
  return level == AuditLevel::kWrite && kind.changes;
}

}  // namespace

std::string KeysOf(const etcdserverpb::TxnRequest& request) {
  std::set<std::string> keys;
  CollectKeys(request, &keys);
  std::string text;
  for (const std::string& key : keys) text += (text.empty() ? "" : ", ") + key;
  return text;
}

Status ExcuseIgnoredCredentials(Status status) {
  // Only the text is compared, because the services Lock and Election change the code.
  if (status.ok() || status.message() != ErrUserEmpty().message()) return status;
  return ErrAskAgain();
}

StatusOr<const store::User*> Gate::FindAsker(const store::AuthState& state,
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
  RAFTKV_ASSIGN_OR_RETURN(const store::User* user, FindAsker(*state, context));
  return user == nullptr ? nullptr : user->rights;
}

void Gate::Recognize(RequestContext* context) const {
  if (context->caller || parts_.store->auth_stamp() == 0) return;
  const StatusOr<store::Caller> caller =
      parts_.logins->Identify(*parts_.store->auth(), context->credentials);
  if (caller.ok()) context->caller = *caller;
}

std::string Gate::TokenFor(const RequestContext& context) const {
  if (!context.caller || parts_.store->auth_stamp() == 0) return "";
  return parts_.logins->TokenFor(*parts_.store->auth(), *context.caller);
}

void Gate::CatchUp(std::function<void(const Status&)> then) const {
  if (const Status status = parts_.path->CheckVoting(); !status.ok()) {
    // A new leader may have overwritten the entry that has_replayed_rights waits for. So a learner
    // catches up in the background, which opens the gate for later calls.
    if (!KnowsRights()) {
      parts_.path->Barrier([this](const Status& caught_up) {
        if (caught_up.ok()) knows_rights_ = true;
      });
    }
    then(Status::Ok());
    return;
  }
  // Checking a token may take too long for the event loop, on which the barrier ends.
  parts_.path->Barrier([this, then = std::move(then)](const Status& status) {
    if (status.ok()) knows_rights_ = true;
    parts_.readers->Post([then, status] { then(status); });
  });
}

void Gate::Audit(const CallKind& kind, const RequestContext& context, std::string keys,
                 const Status& result) const {
  if (parts_.audit == nullptr) return;
  if (!IsRefusedByRights(result) && !IsWanted(parts_.audit->level(), kind)) return;
  AuditEntry entry;
  entry.time = std::chrono::system_clock::now();
  entry.call = kind.path;
  if (context.caller) entry.user = context.caller->user;
  entry.address = context.credentials.address;
  entry.certificate_name = context.credentials.certificate_name;
  entry.keys = std::move(keys);
  entry.result = result;
  parts_.audit->Add(std::move(entry));
}

}  // namespace raftkv::server
