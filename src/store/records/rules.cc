#include "store/records/rules.h"

#include <cstdint>
#include <set>

#include "store/engine/kv_kinds.h"
#include "store/records/record_frame.h"

namespace raftkv::store {
namespace {

Status ErrTooManyRules(size_t most, const std::string& what) {
  return {Code::kFailedPrecondition, "raftkv: a cluster can have at most " + std::to_string(most) +
                                         " " + what + "; remove one first"};
}

Status CheckRuleName(const std::string& name, const std::string& what) {
  if (name.size() <= kRuleNameBytesMax) return Status::Ok();
  return InvalidArgument("raftkv: " + what + " can have at most " +
                         std::to_string(kRuleNameBytesMax) + " bytes");
}

uint32_t FreeQuotaNumber(const Rules& rules) {
  std::set<uint32_t> taken;
  for (const auto& [prefix, quota] : rules.quotas) taken.insert(quota.number());
  uint32_t number = 1;
  while (taken.contains(number)) ++number;
  return number;
}

}  // namespace

void Rules::Load(const raftkvpb::Rule& rule) {
  if (rule.has_quota()) {
    quotas[rule.quota().prefix()] = rule.quota();
  } else {
    client_limits[{rule.client_limit().kind(), rule.client_limit().name()}] = rule.client_limit();
  }
}

StatusOr<raftkvpb::Rule> Rules::Apply(const raftkvpb::RuleChange& change) {
  RAFTKV_RETURN_IF_ERROR(ValidateRuleChange(change));
  raftkvpb::Rule rule = change.rule();
  // They could have any size, and all rules are in memory.
  rule.DiscardUnknownFields();
  if (rule.has_quota()) {
    const auto found = quotas.find(rule.quota().prefix());
    const bool exists = found != quotas.end();
    if (change.remove()) {
      if (!exists) return Status(Code::kNotFound, "raftkv: there is no quota on this prefix");
      quotas.erase(found);
      return rule;
    }
    if (!exists && quotas.size() >= kQuotasMax) return ErrTooManyRules(kQuotasMax, "quotas");
    rule.mutable_quota()->set_number(exists ? found->second.number() : FreeQuotaNumber(*this));
  } else {
    const Client client{rule.client_limit().kind(), rule.client_limit().name()};
    if (change.remove()) {
      if (client_limits.erase(client) > 0) return rule;
      return Status(Code::kNotFound, "raftkv: there is no limit on this client");
    }
    if (!client_limits.contains(client) && client_limits.size() >= kClientLimitsMax)
      return ErrTooManyRules(kClientLimitsMax, "limits on clients");
  }
  Load(rule);
  return rule;
}

Status ValidateRuleChange(const raftkvpb::RuleChange& change) {
  if (change.rule().has_quota()) {
    const raftkvpb::Quota& quota = change.rule().quota();
    if (!change.remove() && !quota.has_max_bytes() && !quota.has_max_keys())
      return InvalidArgument("raftkv: a quota needs a limit on bytes, on keys, or on both");
    return CheckRuleName(quota.prefix(), "the prefix of a quota");
  }
  if (!change.rule().has_client_limit())
    return InvalidArgument("raftkv: a rule must be a quota or a limit on a client");
  const raftkvpb::ClientLimit& limit = change.rule().client_limit();
  if (!raftkvpb::ClientLimit::Kind_IsValid(limit.kind()) || limit.name().empty())
    return InvalidArgument("raftkv: a limit must name a user, a certificate or an address");
  if (!change.remove() && limit.requests_per_second() == 0 && limit.bytes_per_second() == 0)
    return InvalidArgument("raftkv: a limit needs a rate of requests, of bytes, or of both");
  return CheckRuleName(limit.name(), "the name of a client");
}

std::string RuleKey(const raftkvpb::Rule& rule) {
  if (rule.has_quota()) return std::string{kRuleKind, 'p'} + rule.quota().prefix();
  const raftkvpb::ClientLimit& limit = rule.client_limit();
  return std::string{kRuleKind, 'c', static_cast<char>(limit.kind())} + limit.name();
}

std::string EncodeRuleRecord(const raftkvpb::Rule& rule) {
  return EncodeRecord(RuleKey(rule), rule.SerializeAsString());
}

StatusOr<raftkvpb::Rule> DecodeRuleRecord(std::string_view key, std::string_view bytes) {
  std::string_view body;
  RAFTKV_RETURN_IF_ERROR(OpenRecord(key, bytes, &body));
  raftkvpb::Rule rule;
  if (!rule.ParseFromArray(body.data(), static_cast<int>(body.size())) ||
      rule.rule_case() == raftkvpb::Rule::RULE_NOT_SET || RuleKey(rule) != key) {
    return BadRecord(key, "is malformed");
  }
  return rule;
}

}  // namespace raftkv::store
