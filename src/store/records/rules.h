// Holds the rules by which applications share a cluster, and encodes them as records of the kv column
// family. Members enforce them before they propose a write. A quota is also checked when a write that
// names it is applied (quotas/quota_applier.h).
//
// Keys (docs/reference/on-disk-format.md):
//
//   "qc" kind name   a limit on a client; the kind is one byte
//   "qp" prefix      a quota
//
// The record, after the header that all records have (mvcc.h), is the message Rule of
// proto/rules.proto.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "common/status.h"
#include "rules.pb.h"

namespace raftkv::store {

// These decide what applying a change does, so changing them needs a new feature level.
inline constexpr size_t kQuotasMax = 256;
inline constexpr size_t kClientLimitsMax = 1024;
inline constexpr size_t kRuleNameBytesMax = 1024;  // of a prefix, or of a client's name

struct Rules {
  using Client = std::pair<raftkvpb::ClientLimit::Kind, std::string>;

  std::map<std::string, raftkvpb::Quota, std::less<>> quotas;  // by prefix
  std::map<Client, raftkvpb::ClientLimit> client_limits;

  bool empty() const { return quotas.empty() && client_limits.empty(); }

  // Adds a rule that DecodeRuleRecord has returned, or replaces the one for the same prefix or client.
  void Load(const raftkvpb::Rule& rule);
  // Makes a change, and returns the rule as it is to be stored. Changes nothing if it fails.
  StatusOr<raftkvpb::Rule> Apply(const raftkvpb::RuleChange& change);
};

// Returns kInvalidArgument for a change that no state would accept.
Status ValidateRuleChange(const raftkvpb::RuleChange& change);

std::string RuleKey(const raftkvpb::Rule& rule);
std::string EncodeRuleRecord(const raftkvpb::Rule& rule);
// Returns kCorruption if the record is damaged, or does not belong under `key`.
StatusOr<raftkvpb::Rule> DecodeRuleRecord(std::string_view key, std::string_view bytes);

}  // namespace raftkv::store
