#include "tools/ctl/call.h"

#include <algorithm>

namespace raftkv::tools::ctl {

using etcdserverpb::Cluster;
using etcdserverpb::Maintenance;

int Fail(const Output& output, const char* command, const std::string& message, int code) {
  *output.err << "raftkvctl: " << command << ": " << message << "\n";
  return code;
}

void PrintResult(const Output& output, const nlohmann::ordered_json& json,
                 const std::string& text) {
  // Names and paths need not be UTF-8.
  constexpr auto kReplace = nlohmann::ordered_json::error_handler_t::replace;
  *output.out << (output.is_json ? json.dump(-1, ' ', false, kReplace) + "\n" : text);
}

Status CallStatus(const CallResult& result) {
  switch (result.verdict) {
    case Verdict::kDone:
      return Status::Ok();
    case Verdict::kUnknown:
      return {Code::kOutcomeUnknown,
              "outcome unknown: the write may still be applied (" + result.error + ")"};
    case Verdict::kApplied:
      return {Code::kOutcomeUnknown, "the answer is lost (" + result.error + ")"};
    default:
      return {Code::kUnavailable, result.error};
  }
}

int Report(const CallResult& result, const char* command, const Output& output) {
  return Report(CallStatus(result), command, output);
}

int Report(const Status& status, const char* command, const Output& output) {
  if (status.ok()) return kExitOk;
  return Fail(output, command, status.message(),
              status.code() == Code::kOutcomeUnknown ? kExitUnknown : kExitFailed);
}

CallResult AskStatus(Client* client, const std::string& endpoint,
                     etcdserverpb::StatusResponse* response) {
  const etcdserverpb::StatusRequest request;
  return client->Probe(endpoint, Bind<Maintenance>(&Maintenance::Stub::Status, request, response));
}

CallResult ListMembers(Client* client, etcdserverpb::MemberListResponse* response) {
  etcdserverpb::MemberListRequest request;
  request.set_linearizable(true);
  const CallResult result =
      client->Read(Bind<Cluster>(&Cluster::Stub::MemberList, request, response));
  for (etcdserverpb::Member& member : *response->mutable_members()) {
    if (member.is_standby()) member.set_islearner(true);
  }
  return result;
}

std::vector<std::string> ChooseEndpoints(Client* client, const Output& output, bool cluster,
                                         const char* command) {
  if (!cluster) return client->options().endpoints;
  std::vector<std::string> endpoints;
  etcdserverpb::MemberListResponse members;
  if (Report(ListMembers(client, &members), command, output) != kExitOk) return endpoints;
  for (const auto& member : members.members()) {
    for (const std::string& url : member.clienturls()) {
      StatusOr<std::vector<std::string>> parsed = ParseEndpoints(url);
      if (parsed.ok() && !std::ranges::contains(endpoints, parsed->front()))
        endpoints.push_back(parsed->front());
    }
  }
  if (endpoints.empty()) Fail(output, command, "no member advertises a client address");
  return endpoints;
}

}  // namespace raftkv::tools::ctl
