// Collects all that the gate needs to know about a type of request in a table of flags and
// functions. The gate's code is then compiled once, and not once for each method.
#pragma once

#include <concepts>
#include <string>

#include <google/protobuf/message.h>

#include "common/status.h"
#include "rpc.pb.h"
#include "server/api/call_rights.h"
#include "server/api/calls/call_spec.h"
#include "server/api/limit_answer.h"
#include "server/api/monitor/activity_rights.h"
#include "server/api/monitor/monitor_rights.h"
#include "server/api/quotas/rules_rights.h"
#include "server/api/request_context.h"
#include "server/api/response.h"
#include "store/kv_store.h"
#include "store/validate.h"

namespace raftkv::server {

// The functions accept only requests of the type for which kRulesOf has made the table.
struct RequestRules {
  using Message = google::protobuf::Message;

  // These come from call_rights.h.
  bool needs_user;
  Status (*check)(const NonRootUser& caller, const Message& request);
  Status (*no_such_user)();
  // Like `check`, but needs only the user's rights to keys. Null if the request is not about keys.
  Status (*check_keys)(const store::Rights& rights, const Message& request);

  // Returns the error for an invalid request, which is the same whoever sends it.
  Status (*validate)(const Message& request, int txn_ops_max);
  // Calls KeysOf.
  std::string (*keys)(const Message& request);
  // Returns a new, empty request, which the caller owns.
  Message* (*make_request)();
};

// Removes from an answer what the caller may not see, or refuses it. `response` must have the type
// that was given to AnswerLimiterOf.
using AnswerLimiter = Status (*)(const NonRootUser* caller, const store::KvStore& store,
                                 google::protobuf::Message* response);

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
bool IsRead(const Request& /*request*/, CallClass kind, const RequestContext& /*context*/) {
  return !IsChange(kind);
}
inline bool IsRead(const etcdserverpb::TxnRequest& request, CallClass /*kind*/,
                   const RequestContext& context) {
  return store::IsReadOnly(request) && !context.session.present();
}

// Implements the functions of RequestRules for one type of request.
template <typename Request, typename Right>
class TypedRules {
 public:
  static constexpr RequestRules Table() {
    RequestRules rules{.needs_user = Right::kNeedsUser,
                       .check = &Check,
                       .no_such_user = &Right::NoSuchUser,
                       .check_keys = nullptr,
                       .validate = &Validate,
                       .keys = &Keys,
                       .make_request = &MakeRequest};
    if constexpr (std::derived_from<Right, ByKeys>) rules.check_keys = &CheckKeys;
    return rules;
  }

 private:
  using Message = google::protobuf::Message;

  static Status Check(const NonRootUser& caller, const Message& request) {
    return Right::Check(caller, static_cast<const Request&>(request));
  }
  static Status CheckKeys(const store::Rights& rights, const Message& request) {
    return store::Authorize(rights, static_cast<const Request&>(request));
  }
  static Status Validate(const Message& request, int txn_ops_max) {
    if constexpr (std::same_as<Request, etcdserverpb::TxnRequest>) {
      return store::Validate(static_cast<const Request&>(request), txn_ops_max);
    } else if constexpr (requires(const Request& typed) { store::Validate(typed); }) {
      return store::Validate(static_cast<const Request&>(request));
    } else {
      return Status::Ok();
    }
  }
  static std::string Keys(const Message& request) {
    return KeysOf(static_cast<const Request&>(request));
  }
  static Message* MakeRequest() { return new Request; }
};

template <typename Request, typename Right>
inline constexpr RequestRules kRulesOf = TypedRules<Request, Right>::Table();

// Calls `limit` with the response, and with each piece of the keys that are encoded apart from it.
// Those can only be refused, not changed.
Status LimitWhole(AnswerLimiter limit, const NonRootUser* caller, const store::KvStore& store,
                  const AnyResponse& whole);

// Returns null if answers of this type are not limited.
template <typename Response>
constexpr AnswerLimiter AnswerLimiterOf() {
  if constexpr (requires(const store::KvStore& kv, Response* answer) {
                  LimitAnswer(nullptr, kv, answer);
                }) {
    return [](const NonRootUser* caller, const store::KvStore& store,
              google::protobuf::Message* response) {
      return LimitAnswer(caller, store, static_cast<Response*>(response));
    };
  } else {
    return nullptr;
  }
}

}  // namespace raftkv::server
