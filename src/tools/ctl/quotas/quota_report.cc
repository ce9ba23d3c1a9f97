#include "tools/ctl/quotas/quota_report.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "common/formats/moment.h"
#include "rules.grpc.pb.h"
#include "tools/ctl/activity/report_formats.h"
#include "tools/ctl/call.h"
#include "tools/support/columns.h"
#include "tools/support/text.h"
#include "tools/support/usage_text.h"

namespace raftkv::tools::ctl {
namespace {

std::string QuotaStateText(const raftkvpb::QuotaUse& use) {
  std::string text = "counting";
  if (use.state() == raftkvpb::QuotaUse::OPEN) text = "ok";
  if (use.state() == raftkvpb::QuotaUse::NEARLY_FULL) text = "nearly full";
  if (use.state() == raftkvpb::QuotaUse::FULL) text = "full";
  return use.quota().warn_only() ? text + " (only warns)" : text;
}

}  // namespace

StatusOr<raftkvpb::QuotasResponse> AskQuotasOfMember(Client* client) {
  raftkvpb::QuotasRequest request;
  request.set_serializable(true);
  raftkvpb::QuotasResponse response;
  const CallResult result =
      client->Read(Bind<raftkvpb::Rules>(&raftkvpb::Rules::Stub::Quotas, request, &response));
  if (result.verdict == Verdict::kDone || result.code == grpc::StatusCode::UNIMPLEMENTED)
    return response;
  return Status(Code::kUnavailable, result.error);
}

void KeepQuotasAround(const std::string& prefix, raftkvpb::QuotasResponse* response) {
  const auto is_elsewhere = [&prefix](const raftkvpb::QuotaUse& use) {
    return !use.quota().prefix().starts_with(prefix) && !prefix.starts_with(use.quota().prefix());
  };
  auto* const quotas = response->mutable_quotas();
  quotas->erase(std::remove_if(quotas->begin(), quotas->end(), is_elsewhere), quotas->end());
}

std::string QuotaPrefixLabel(const std::string& prefix) {
  return prefix.empty() ? "all keys" : KeyLabel(prefix);
}

std::string QuotaUseText(const raftkvpb::QuotaUse& use) {
  const raftkvpb::Quota& quota = use.quota();
  const std::string keys =
      quota.has_max_keys() ? fmt::format("{} of {} keys", use.keys(), quota.max_keys()) : "";
  if (!quota.has_max_bytes()) return keys;
  return fmt::format("{}{}{} of {}", keys, keys.empty() ? "" : ", ", HumanBytes(use.bytes()),
                     HumanBytes(quota.max_bytes()));
}

std::string QuotaTable(const raftkvpb::QuotasResponse& response) {
  std::vector<TableRow> rows = {
      {"QUOTA", "KEYS", "MAX KEYS", "SIZE", "MAX SIZE", "STATE", "FULL IN", "PREFIX"}};
  for (const raftkvpb::QuotaUse& use : response.quotas()) {
    const raftkvpb::Quota& quota = use.quota();
    rows.push_back(
        {std::to_string(quota.number()), use.has_keys() ? std::to_string(use.keys()) : "?",
         quota.has_max_keys() ? std::to_string(quota.max_keys()) : "",
         use.has_bytes() ? HumanBytes(use.bytes()) : "?",
         quota.has_max_bytes() ? HumanBytes(quota.max_bytes()) : "", QuotaStateText(use),
         use.has_full_in_seconds() ? FormatForecast(static_cast<double>(use.full_in_seconds()))
                                   : "",
         QuotaPrefixLabel(quota.prefix())});
  }
  return EscapedTable(std::move(rows));
}

nlohmann::ordered_json QuotasJson(const raftkvpb::QuotasResponse& response) {
  auto json = nlohmann::ordered_json::array();
  for (const raftkvpb::QuotaUse& use : response.quotas()) json.push_back(MessageJson(use));
  return json;
}

}  // namespace raftkv::tools::ctl
