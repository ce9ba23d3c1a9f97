// Says what users may see of the service Rules, and what the audit log records of it.
#pragma once

#include <algorithm>
#include <string>

#include "rules.pb.h"
#include "server/api/call_rights.h"
#include "server/api/monitor/activity_rights.h"

namespace raftkv::server {

// Leaves only the quotas on prefixes that the user may read entirely.
inline Status LimitAnswer(const NonRootUser* caller, const store::KvStore& /*store*/,
                          raftkvpb::QuotasResponse* response) {
  if (caller == nullptr) return ErrPermissionDenied();
  const auto is_hidden = [caller](const raftkvpb::QuotaUse& use) {
    return !MayReadPrefix(*caller, use.quota().prefix());
  };
  auto* const quotas = response->mutable_quotas();
  quotas->erase(std::remove_if(quotas->begin(), quotas->end(), is_hidden), quotas->end());
  return Status::Ok();
}

inline std::string KeysOf(const raftkvpb::RuleChange& change) {
  const raftkvpb::Rule& rule = change.rule();
  return (change.remove() ? "remove " : "set ") + (rule.has_quota()
                                                       ? "quota " + rule.quota().prefix()
                                                       : "limit " + rule.client_limit().name());
}

}  // namespace raftkv::server
