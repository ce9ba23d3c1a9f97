// Asks for the quotas and their use, and formats them.
#pragma once

#include <nlohmann/json.hpp>
#include <string>

#include "rules.pb.h"
#include "tools/client/client.h"

namespace raftkv::tools::ctl {

// Returns the quotas as one member knows them, which needs no leader. etcd has none. Blocks.
StatusOr<raftkvpb::QuotasResponse> AskQuotasOfMember(Client* client);

// Leaves the quotas that cover some keys that start with `prefix`.
void KeepQuotasAround(const std::string& prefix, raftkvpb::QuotasResponse* response);

std::string QuotaPrefixLabel(const std::string& prefix);
// Returns a text such as "950 of 1000 keys, 20 kB of 1.0 MB".
std::string QuotaUseText(const raftkvpb::QuotaUse& use);
// Returns lines with headings, and a final newline.
std::string QuotaTable(const raftkvpb::QuotasResponse& response);
nlohmann::ordered_json QuotasJson(const raftkvpb::QuotasResponse& response);

}  // namespace raftkv::tools::ctl
