#include "tools/salvage/remains/etcd_entries.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include <crypt.h>
#include <fmt/core.h>

#include "common/formats/base64.h"
#include "etcd/log_replay.h"
#include "store/records/command.h"
#include "store/records/lease.h"
#include "store/snapshot/sha256.h"
#include "store/validate.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

using etcd::pb::Request;

// etcd 3.4 has the password itself in its log. The salt comes from the entry's position, so that
// every run makes the same state.
template <typename Change>
std::string PasswordHashOf(const Change& change, const etcd::pb::Entry& entry) {
  constexpr int kCost = 10;
  constexpr int kSaltBytes = 16;
  if (change.password().empty()) return FromBase64(change.hashedpassword()).value_or("");
  const std::string seed =
      store::Sha256().Digest(fmt::format("{} {} {}", entry.term(), entry.index(), change.name()));
  const char* const salt = crypt_gensalt("$2a$", kCost, seed.data(), kSaltBytes);
  const auto scratch = std::make_unique<crypt_data>();
  const char* const hash =
      crypt_rn(change.password().c_str(), salt, scratch.get(), sizeof(crypt_data));
  return hash == nullptr ? "" : hash;
}

void AddPassword(const Request& request, const etcd::pb::Entry& entry, rights::Change* change) {
  if (request.has_user_add() && !request.user_add().options().no_password()) {
    change->mutable_user_add()->set_hashedpassword(PasswordHashOf(request.user_add(), entry));
  } else if (request.has_user_change_password()) {
    change->mutable_user_change_password()->set_hashedpassword(
        PasswordHashOf(request.user_change_password(), entry));
  }
}

TranslatedEntry NoopFor(std::string_view words) { return {EntryKind::kNoop, std::string(words)}; }

TranslatedEntry DescribeMemberChange(const std::string& data) {
  constexpr const char* kVerbs[] = {"add member", "remove member", "update member", "add learner"};
  etcd::pb::MemberChange change;
  if (!change.ParseFromString(data) || !etcd::pb::MemberChange::Type_IsValid(change.type()))
    return NoopFor("a change of members");
  return NoopFor(fmt::format("{} {} {}", kVerbs[change.type()], IdText(change.member()),
                             EscapeText(change.json())));
}

}  // namespace

TranslatedEntry TranslateEtcdEntry(const etcd::pb::Entry& entry, bool keeps_passwords) {
  using store::CommandType;
  if (entry.type() != etcd::pb::Entry::REQUEST) return DescribeMemberChange(entry.data());
  if (entry.data().empty()) return {};
  etcd::pb::RequestHead head;
  if (!head.ParseFromString(entry.data())) return NoopFor(kUnknownEtcdRequest);
  if (!head.has_header()) return NoopFor("a request of the v2 API");
  Request request;
  if (!request.ParseFromString(entry.data()) || request.request_case() == Request::REQUEST_NOT_SET)
    return NoopFor(kUnknownEtcdRequest);
  // A client's certificate names a user even if the cluster never had any.
  std::optional<store::Caller> user;
  if (!head.header().user().empty() && head.header().auth_revision() > 1)
    user = {head.header().user()};
  const store::Caller member;
  const auto command = [&](CommandType type, const google::protobuf::MessageLite& body,
                           const std::optional<store::Caller>& caller) {
    std::string payload = store::EncodeCommand(type, head.header().auth_revision(), {},
                                               body.SerializeAsString(), caller);
    store::StampCommandRules(&payload, store::kFeatureLevel);
    if (!store::ValidateCommand(payload).ok()) return NoopFor(kUnknownEtcdRequest);
    return TranslatedEntry{EntryKind::kCommand, std::move(payload)};
  };
  if (request.has_put()) return command(CommandType::kPut, request.put(), user);
  if (request.has_delete_range())
    return command(CommandType::kDeleteRange, request.delete_range(), user);
  if (request.has_txn()) return command(CommandType::kTxn, request.txn(), user);
  if (request.has_compaction()) return command(CommandType::kCompact, request.compaction(), member);
  if (request.has_alarm()) return command(CommandType::kAlarm, request.alarm(), member);
  if (request.has_lease_revoke())
    return command(CommandType::kLeaseRevoke, request.lease_revoke(), user);
  if (request.has_lease_grant() && request.lease_grant().ttl() <= store::kLeaseTtlMaxS) {
    request.mutable_lease_grant()->set_ttl(
        std::max(request.lease_grant().ttl(), etcd::kEtcdTtlMinS));
    return command(CommandType::kLeaseGrant, request.lease_grant(), member);
  }
  if (std::optional<rights::Change> change = etcd::RightsChangeOf(request)) {
    if (keeps_passwords) AddPassword(request, entry, &*change);
    return command(CommandType::kAuth, *change, user);
  }
  return NoopFor(Request::descriptor()->FindFieldByNumber(request.request_case())->name());
}

}  // namespace raftkv::tools::dump
