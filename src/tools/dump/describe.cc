#include "tools/dump/describe.h"
#include "common/formats/base64.h"
#include "common/utf8.h"
#include "tools/dump/facts.h"

#include <set>

#include "common/membership_codec.h"
#include "revisions.pb.h"
#include "rights.pb.h"
#include "rpc.pb.h"
#include "rules.pb.h"
#include "store/records/calendar.h"
#include "store/records/command.h"
#include "store/records/lease.h"
#include "store/records/session_limits.h"
#include "tools/ctl/printer.h"
#include "tools/dump/read/log_write.h"
#include "tools/support/decode_flags.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

Json WithRange(Json json, const std::string& key, const std::string& range_end) {
  json["key"] = ToBase64(key);
  if (!range_end.empty()) json["range_end"] = ToBase64(range_end);
  return json;
}

Json Describe(const etcdserverpb::PutRequest& put, const DescribeOptions& options) {
  Json json{{"op", "put"}, {"key", ToBase64(put.key())}, {"value_bytes", put.value().size()}};
  if (options.values) json["value"] = ToBase64(put.value());
  if (options.decoder != nullptr && !put.ignore_value()) {
    json["decoded"] = options.decoder->Decode(put.value()).Json();
  }
  if (put.lease() != 0) json["lease"] = put.lease();
  if (put.ignore_value()) json["ignore_value"] = true;
  if (put.ignore_lease()) json["ignore_lease"] = true;
  return json;
}

Json Describe(const etcdserverpb::DeleteRangeRequest& del, const DescribeOptions&) {
  return WithRange({{"op", "delete"}}, del.key(), del.range_end());
}

Json Describe(const etcdserverpb::RangeRequest& range, const DescribeOptions&) {
  return WithRange({{"op", "range"}}, range.key(), range.range_end());
}

Json Describe(const etcdserverpb::TxnRequest& txn, const DescribeOptions& options);

template <typename Ops>
Json DescribeOps(const Ops& ops, const DescribeOptions& options) {
  Json json = Json::array();
  for (const auto& op : ops) {
    if (op.has_request_put()) json.push_back(Describe(op.request_put(), options));
    if (op.has_request_range()) json.push_back(Describe(op.request_range(), options));
    if (op.has_request_delete_range()) json.push_back(Describe(op.request_delete_range(), options));
    if (op.has_request_txn()) json.push_back(Describe(op.request_txn(), options));
  }
  return json;
}

Json Describe(const etcdserverpb::TxnRequest& txn, const DescribeOptions& options) {
  return {{"op", "txn"},
          {"compares", txn.compare_size()},
          {"success", DescribeOps(txn.success(), options)},
          {"failure", DescribeOps(txn.failure(), options)}};
}

Json Describe(const etcdserverpb::CompactionRequest& compaction, const DescribeOptions&) {
  return {{"op", "compact"}, {"revision", compaction.revision()}};
}

Json Describe(const raftkvpb::RaiseCommand& raise, const DescribeOptions&) {
  return {{"op", "raise"}, {"revision", raise.revision()}};
}

Json Describe(const raftkvpb::CopyRequest& copy, const DescribeOptions&) {
  const int64_t last =
      copy.revisions().empty() ? copy.after() : copy.revisions().rbegin()->revision();
  return {{"op", "copy"}, {"after", copy.after()}, {"revision", last}};
}

Json Describe(const raftkvpb::ProtectCopyRequest& request, const DescribeOptions&) {
  return {{"op", "protect-copy"}, {"source", IdText(request.source())}};
}

Json Describe(const etcdserverpb::Member& member, const DescribeOptions&) {
  Json json{{"op", "member-attributes"}, {"member", IdText(member.id())}, {"name", member.name()}};
  json["client_urls"] = member.clienturls();
  if (const std::optional<store::ClockNote> note = store::DecodeClockNote(member.clock_note())) {
    json["clock_note"] = {{"offset_ms", note->offset_ms},
                          {"after_revision", note->after_revision},
                          {"after_index", note->after_index.value()}};
  }
  return json;
}

Json Describe(const etcdserverpb::AlarmRequest& alarm, const DescribeOptions&) {
  return {{"op", "alarm"},
          {"action", etcdserverpb::AlarmRequest::AlarmAction_Name(alarm.action())},
          {"alarm", etcdserverpb::AlarmType_Name(alarm.alarm())},
          {"member", IdText(alarm.memberid())}};
}

Json Describe(const etcdserverpb::LeaseGrantRequest& grant, const DescribeOptions&) {
  return {{"op", "lease-grant"}, {"lease", grant.id()}, {"ttl", grant.ttl()}};
}

Json Describe(const etcdserverpb::LeaseRevokeRequest& revoke, const DescribeOptions&) {
  return {{"op", "lease-revoke"}, {"lease", revoke.id()}};
}

Json Describe(const store::SessionLimits& limits, const DescribeOptions&) {
  return {{"op", "session-limits"},
          {"sessions_max", limits.sessions_max},
          {"session_ttl_ms", limits.ttl_ms}};
}

Json Describe(const store::LeaseExpiry& expiry, const DescribeOptions&) {
  Json json{{"op", "lease-expire"}, {"term", expiry.term.value()}, {"leases", Json::array()}};
  for (const auto& one : expiry.leases) json["leases"].push_back(one.id);
  return json;
}

Json Describe(const store::LeaseCheckpoint& checkpoint, const DescribeOptions&) {
  Json json{
      {"op", "lease-checkpoint"}, {"term", checkpoint.term.value()}, {"leases", Json::array()}};
  for (const auto& one : checkpoint.leases) {
    json["leases"].push_back({{"lease", one.id}, {"remaining", one.remaining_s}});
  }
  return json;
}

// Describes a change of users or roles, without hashes of passwords and the key for tokens.
Json Describe(const rights::Change& change, const DescribeOptions&) {
  using rights::Change;
  const auto about = [](const char* what, const std::string& user, const std::string& role) {
    Json json{{"op", "auth"}, {"change", what}};
    if (!user.empty()) json["user"] = user;
    if (!role.empty()) json["role"] = role;
    return json;
  };
  switch (change.change_case()) {
    case Change::kEnable:
      return about("enable", "", "");
    case Change::kDisable:
      return about("disable", "", "");
    case Change::kUserAdd:
      return about("user-add", change.user_add().name(), "");
    case Change::kUserDelete:
      return about("user-delete", change.user_delete().name(), "");
    case Change::kUserChangePassword:
      return about("user-password", change.user_change_password().name(), "");
    case Change::kUserGrantRole:
      return about("user-grant-role", change.user_grant_role().user(),
                   change.user_grant_role().role());
    case Change::kUserRevokeRole:
      return about("user-revoke-role", change.user_revoke_role().name(),
                   change.user_revoke_role().role());
    case Change::kRoleAdd:
      return about("role-add", "", change.role_add().name());
    case Change::kRoleDelete:
      return about("role-delete", "", change.role_delete().role());
    case Change::kRoleGrantPermission: {
      const auto& grant = change.role_grant_permission();
      Json json = WithRange(about("role-grant-permission", "", grant.name()), grant.perm().key(),
                            grant.perm().range_end());
      json["permission"] = authpb::Permission::Type_Name(grant.perm().permtype());
      return json;
    }
    case Change::kRoleRevokePermission: {
      const auto& revoke = change.role_revoke_permission();
      return WithRange(about("role-revoke-permission", "", revoke.role()), revoke.key(),
                       revoke.range_end());
    }
    case Change::CHANGE_NOT_SET:
      break;
  }
  return about("nothing", "", "");
}

Json Describe(const raftkvpb::RuleChange& change, const DescribeOptions& /*options*/) {
  Json json{{"op", "rule"}, {"change", change.remove() ? "remove" : "set"}};
  if (change.rule().has_quota()) {
    const raftkvpb::Quota& quota = change.rule().quota();
    json["prefix"] = ToBase64(quota.prefix());
    if (quota.has_max_bytes()) json["max_bytes"] = quota.max_bytes();
    if (quota.has_max_keys()) json["max_keys"] = quota.max_keys();
    if (quota.warn_only()) json["warn_only"] = true;
    return json;
  }
  const raftkvpb::ClientLimit& limit = change.rule().client_limit();
  json["kind"] = raftkvpb::ClientLimit::Kind_Name(limit.kind());
  json["name"] = limit.name();
  if (limit.requests_per_second() != 0) json["requests_per_second"] = limit.requests_per_second();
  if (limit.bytes_per_second() != 0) json["bytes_per_second"] = limit.bytes_per_second();
  return json;
}

Json IdsJson(const std::set<NodeId>& ids) {
  Json json = Json::array();
  for (const NodeId id : ids) json.push_back(IdText(id.value()));
  return json;
}

Status Unparsable() { return {Code::kCorruption, "the request in the command does not parse"}; }

template <typename Request>
StatusOr<Request> ParseRequest(std::string_view body) {
  Request request;
  if (!request.ParseFromArray(body.data(), static_cast<int>(body.size()))) return Unparsable();
  return request;
}

// Decodes the request in a command, and gives `visit` the result: a StatusOr of the request's type.
template <typename Result, typename Visit>
Result VisitRequest(const store::Command& command, const Visit& visit) {
  switch (command.type) {
    case store::CommandType::kPut:
      return visit(ParseRequest<etcdserverpb::PutRequest>(command.body));
    case store::CommandType::kDeleteRange:
      return visit(ParseRequest<etcdserverpb::DeleteRangeRequest>(command.body));
    case store::CommandType::kTxn:
      return visit(ParseRequest<etcdserverpb::TxnRequest>(command.body));
    case store::CommandType::kCompact:
      return visit(ParseRequest<etcdserverpb::CompactionRequest>(command.body));
    case store::CommandType::kAlarm:
      return visit(ParseRequest<etcdserverpb::AlarmRequest>(command.body));
    case store::CommandType::kMemberAttributes:
      return visit(ParseRequest<etcdserverpb::Member>(command.body));
    case store::CommandType::kSessionLimits:
      return visit(store::DecodeSessionLimits(command.body));
    case store::CommandType::kLeaseGrant:
      return visit(ParseRequest<etcdserverpb::LeaseGrantRequest>(command.body));
    case store::CommandType::kLeaseRevoke:
      return visit(ParseRequest<etcdserverpb::LeaseRevokeRequest>(command.body));
    case store::CommandType::kLeaseExpire:
      return visit(store::DecodeLeaseExpiry(command.body));
    case store::CommandType::kLeaseCheckpoint:
      return visit(store::DecodeLeaseCheckpoint(command.body));
    case store::CommandType::kAuth:
      return visit(ParseRequest<rights::Change>(command.body));
    case store::CommandType::kRule:
      return visit(ParseRequest<raftkvpb::RuleChange>(command.body));
    case store::CommandType::kProtectCopy:
      return visit(ParseRequest<raftkvpb::ProtectCopyRequest>(command.body));
    case store::CommandType::kCopy:
      return visit(ParseRequest<raftkvpb::CopyRequest>(command.body));
    case store::CommandType::kRaiseRevision:
      return visit(ParseRequest<raftkvpb::RaiseCommand>(command.body));
  }
  return Status(Code::kCorruption, "a command of an unknown type");
}

std::string OpText(const Json& op);

std::string OpsText(const Json& ops) {
  std::string out;
  for (const Json& op : ops) out += (out.empty() ? "" : "; ") + OpText(op);
  return "[" + out + "]";
}

// The leases of a command that is about leases.
std::string LeasesText(const Json& op) {
  if (op.contains("lease")) {
    const std::string ttl = op.contains("ttl") ? " for " + op["ttl"].dump() + " s" : "";
    return " " + ctl::LeaseIdText(op["lease"].get<int64_t>()) + ttl;
  }
  std::string out;
  for (const Json& one : op["leases"]) {
    out += out.empty() ? " " : ", ";
    out += one.is_object() ? ctl::LeaseIdText(one["lease"].get<int64_t>()) + " with " +
                                 one["remaining"].dump() + " s left"
                           : ctl::LeaseIdText(one.get<int64_t>());
  }
  return out + " (proposed in term " + op["term"].dump() + ")";
}

std::string AuthText(const Json& op) {
  std::string out = "auth " + op["change"].get<std::string>();
  for (const char* whose : {"user", "role"}) {
    if (!op.contains(whose)) continue;
    out += std::string(", ") + whose + " " + QuoteText(op[whose].get<std::string>());
  }
  if (op.contains("permission")) out += ", " + op["permission"].get<std::string>();
  if (op.contains("key")) out += " " + QuoteText(BytesOf(op["key"]));
  if (op.contains("range_end")) out += " to " + QuoteText(BytesOf(op["range_end"]));
  return out;
}

std::string RuleText(const Json& op) {
  std::string out = op["change"].get<std::string>();
  out += op.contains("prefix") ? " the quota on " + QuoteText(BytesOf(op["prefix"]))
                               : " the limit on " + op["kind"].get<std::string>() + " " +
                                     QuoteText(op["name"].get<std::string>());
  for (const char* field :
       {"max_bytes", "max_keys", "warn_only", "requests_per_second", "bytes_per_second"}) {
    if (op.contains(field)) out += std::string(", ") + field + " " + op[field].dump();
  }
  return out;
}

std::string OpText(const Json& op) {
  const auto& name = op["op"].get_ref<const std::string&>();
  std::string out = name;
  if (name == "auth") return AuthText(op);
  if (name == "rule") return RuleText(op);
  if (name == "protect-copy") return name + " of cluster " + op["source"].get<std::string>();
  if (name == "txn") {
    return out + " if " + op["compares"].dump() + " compares hold " + OpsText(op["success"]) +
           " else " + OpsText(op["failure"]);
  }
  if (name == "compact" || name == "raise" || name == "copy") {
    return out + " to revision " + op["revision"].dump();
  }
  if (name == "alarm") {
    return out + " " + op["alarm"].get<std::string>() + " of member " +
           op["member"].get<std::string>() + ": " + op["action"].get<std::string>();
  }
  if (name == "session-limits") {
    return out + ": " + op["sessions_max"].dump() + " sessions, " + op["session_ttl_ms"].dump() +
           " ms each";
  }
  if (name.starts_with("lease-")) return out + LeasesText(op);
  if (name == "member-attributes") {
    out += " of " + op["member"].get<std::string>() + ": name " +
           EscapeText(op["name"].get_ref<const std::string&>()) + ", clients";
    for (const Json& url : op["client_urls"]) {
      out += " " + EscapeText(url.get_ref<const std::string&>());
    }
    if (op.contains("clock_note")) {
      out += ", clock offset " + op["clock_note"]["offset_ms"].dump() + " ms after revision " +
             op["clock_note"]["after_revision"].dump();
    }
    return out;
  }
  out += " " + QuoteText(BytesOf(op["key"]));
  if (op.contains("range_end")) out += " to " + QuoteText(BytesOf(op["range_end"]));
  if (op.contains("value")) {
    out += " = " + QuoteText(BytesOf(op["value"]));
  } else if (op.contains("value_bytes")) {
    out += " (" + op["value_bytes"].dump() + " bytes)";
  }
  if (op.contains("lease")) out += " lease " + ctl::LeaseIdText(op["lease"].get<int64_t>());
  if (op.contains("ignore_value")) out += " keeping the value";
  if (op.contains("ignore_lease")) out += " keeping the lease";
  return out;
}

std::string DecodedValuesText(const Json& op) {
  if (const auto found = op.find("decoded"); found != op.end()) {
    const decode::Decoded value{found->value("format", ""), decode::Tree(found->at("value")),
                                found->value("note", "")};
    return "\n  " + QuoteText(BytesOf(op["key"])) + IndentedBelow(value.Text());
  }
  std::string out;
  for (const char* branch : {"success", "failure"}) {
    if (!op.contains(branch)) continue;
    for (const Json& inner : op[branch]) out += DecodedValuesText(inner);
  }
  return out;
}

}  // namespace

std::string_view EntryKindName(EntryKind kind) {
  switch (kind) {
    case EntryKind::kNoop:
      return "noop";
    case EntryKind::kCommand:
      return "command";
    case EntryKind::kConfig:
      return "config";
  }
  return "unknown";
}

StatusOr<Json> DescribeCommand(std::string_view payload, const DescribeOptions& options) {
  RAFTKV_ASSIGN_OR_RETURN(const store::Command command, store::DecodeCommand(payload));
  const auto describe = [&](const auto& request) -> StatusOr<Json> {
    RAFTKV_RETURN_IF_ERROR(request.status());
    return Describe(*request, options);
  };
  RAFTKV_ASSIGN_OR_RETURN(Json json, VisitRequest<StatusOr<Json>>(command, describe));
  json["request_id"] = IdText(command.request_id);
  json["time_ms"] =
      options.times ? options.times->OfEntry(options.index, command.time_ms) : command.time_ms;
  if (command.session.present()) {
    json["session"] = EscapeText(command.session.client);
    json["sequence"] = command.session.sequence;
  }
  if (command.caller) json["caller"] = EscapeText(command.caller->user);
  for (const store::CountedQuota& quota : command.quotas) {
    json["quotas"].push_back(
        {{"prefix", ToBase64(quota.prefix)}, {"lowest_bytes", quota.lowest_bytes}});
  }
  return json;
}

Status CheckCommand(std::string_view payload) {
  RAFTKV_ASSIGN_OR_RETURN(const store::Command command, store::DecodeCommand(payload));
  return VisitRequest<Status>(
      command, [](const auto& request) { return request.ok() ? Status::Ok() : Unparsable(); });
}

bool Touches(const Json& command, std::string_view key) {
  if (!command.contains("op") || command["op"] == "auth") return false;
  for (const char* branch : {"success", "failure"}) {
    if (!command.contains(branch)) continue;
    for (const Json& op : command[branch]) {
      if (Touches(op, key)) return true;
    }
  }
  return command.contains("key") &&
         IsInRange(key, BytesOf(command["key"]), BytesOf(command.value("range_end", "")));
}

Json MembershipJson(const Membership& membership) {
  Json members = Json::array();
  for (const auto& [id, info] : membership.info) {
    Json member{{"id", IdText(id.value())}, {"peer_urls", info.peer_urls}};
    if (info.promote) member["promote"] = true;
    if (!info.site.empty()) member["site"] = AsProtoText(info.site);
    if (info.leader_priority != 0) member["leader_priority"] = info.leader_priority;
    if (info.returns_as_learner) member["returns_as_learner"] = true;
    members.push_back(std::move(member));
  }
  return {{"voters", IdsJson(membership.voters)},
          {"outgoing", IdsJson(membership.outgoing)},
          {"learners", IdsJson(membership.learners)},
          {"members", std::move(members)},
          {"removed", IdsJson(membership.removed)}};
}

StatusOr<Json> DescribeConfig(std::string_view payload) {
  RAFTKV_ASSIGN_OR_RETURN(const Membership membership, DecodeMembership(payload));
  return MembershipJson(membership);
}

std::string ConfigText(const Json& config) {
  std::string out;
  for (const char* set : {"voters", "outgoing", "learners", "removed"}) {
    if (config[set].empty()) continue;
    out += (out.empty() ? "" : ", ") + std::string(set);
    for (const Json& id : config[set]) out += " " + id.get<std::string>();
  }
  for (const Json& member : config["members"]) {
    out += "; " + member["id"].get<std::string>() + " at";
    for (const Json& url : member["peer_urls"]) {
      out += " " + EscapeText(url.get_ref<const std::string&>());
    }
    if (member.contains("promote")) out += " (to be promoted)";
    if (member.contains("site"))
      out += " (site " + EscapeText(member["site"].get<std::string>()) + ")";
    if (member.contains("leader_priority"))
      out += " (leader priority " + member["leader_priority"].dump() + ")";
    if (member.contains("returns_as_learner")) out += " (comes back as a learner)";
  }
  return out;
}

std::string CommandText(const Json& command) {
  std::string out = OpText(command);
  if (command.contains("request_id")) {
    out += ", request " + command["request_id"].get<std::string>();
    out += ", time " + TimeText(command["time_ms"].get<uint64_t>());
  }
  if (command.contains("session")) {
    out += ", session " + command["session"].get<std::string>() + " sequence " +
           command["sequence"].dump();
  }
  if (command.contains("caller")) {
    const auto& caller = command["caller"].get_ref<const std::string&>();
    out += caller.empty() ? ", by a member itself" : ", by user " + caller;
  }
  return out + DecodedValuesText(command);
}

}  // namespace raftkv::tools::dump
