// Collects all that the gate needs to know about a type of request behind one
// interface. The gate's code is then compiled once, and not once for each method.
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

// The functions accept only requests of the type for which kRulesOf has made the object.
struct RequestRules {
  using Message = google::protobuf::Message;

  constexpr RequestRules(bool right_needs_user, bool right_is_about_keys)
      : needs_user(right_needs_user), is_about_keys(right_is_about_keys) {}
  constexpr virtual ~RequestRules() = default;

  // These two come from call_rights.h.
  virtual Status Check(const NonRootUser& caller, const Message& request) const = 0;
  virtual Status NoSuchUser() const = 0;
  // Like Check, but needs only the user's rights to keys. Only for a request that `is_about_keys`.
  virtual Status CheckKeys(const store::Rights& rights, const Message& request) const = 0;
  // Returns the error for an invalid request, which is the same whoever sends it.
  virtual Status Validate(const Message& request, int txn_ops_max) const = 0;
  // Calls KeysOf.
  virtual std::string Keys(const Message& request) const = 0;
  virtual std::unique_ptr<Message> MakeRequest() const = 0;

  const bool needs_user;
  const bool is_about_keys;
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

template <typename Request, typename Right>
struct TypedRules final : RequestRules {
  static constexpr bool kIsAboutKeys = std::derived_from<Right, ByKeys>;

  constexpr TypedRules() : RequestRules(Right::kNeedsUser, kIsAboutKeys) {}

  Status Check(const NonRootUser& caller, const Message& request) const override {
    return Right::Check(caller, static_cast<const Request&>(request));
  }
  Status NoSuchUser() const override { return Right::NoSuchUser(); }
  Status CheckKeys(const store::Rights& rights, const Message& request) const override {
    if constexpr (kIsAboutKeys)
      return store::Authorize(rights, static_cast<const Request&>(request));
    return ErrPermissionDenied();
  }
  Status Validate(const Message& request, int txn_ops_max) const override {
    const auto& typed = static_cast<const Request&>(request);
    if constexpr (std::same_as<Request, etcdserverpb::TxnRequest>) {
      return store::Validate(typed, txn_ops_max);
    } else if constexpr (requires { store::Validate(typed); }) {
      return store::Validate(typed);
    }
    return Status::Ok();
  }
  std::string Keys(const Message& request) const override {
    return KeysOf(static_cast<const Request&>(request));
  }
  std::unique_ptr<Message> MakeRequest() const override { return std::make_unique<Request>(); }
};

template <typename Request, typename Right>
inline constexpr TypedRules<Request, Right> kRulesOf;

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
