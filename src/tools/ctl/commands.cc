#include "tools/ctl/commands.h"

#include <algorithm>
#include <chrono>
#include <optional>

#include "tools/client/range_reader.h"
#include "tools/ctl/call.h"
#include "tools/ctl/members/member_choice.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

using etcdserverpb::KV;
using etcdserverpb::Maintenance;

bool IsReadOnly(const etcdserverpb::TxnRequest& request) {
  const auto reads = [](const etcdserverpb::RequestOp& op) { return op.has_request_range(); };
  return std::all_of(request.success().begin(), request.success().end(), reads) &&
         std::all_of(request.failure().begin(), request.failure().end(), reads);
}

// The endpoint of the node that says it leads, and its id.
struct Leader {
  std::string endpoint;
  uint64_t id = 0;
};

std::optional<Leader> FindLeader(Client* client, const std::vector<std::string>& endpoints) {
  for (const std::string& endpoint : endpoints) {
    etcdserverpb::StatusResponse response;
    if (AskStatus(client, endpoint, &response).verdict != Verdict::kDone) continue;
    if (response.leader() != 0 && response.leader() == response.header().member_id()) {
      return Leader{endpoint, response.leader()};
    }
  }
  return std::nullopt;
}

}  // namespace

int RunPut(Client* client, const Output& output, const etcdserverpb::PutRequest& request) {
  return PrintResponse(output, "put", CallWrite<KV>(client, &KV::Stub::Put, request),
                       &Printer::Put);
}

int RunGet(Client* client, const Output& output, const etcdserverpb::RangeRequest& request) {
  return PrintResponse(output, "get", CallRead<KV>(client, &KV::Stub::Range, request),
                       &Printer::Get, request);
}

int RunStreamedGet(Client* client, const Output& output,
                   const etcdserverpb::RangeRequest& request) {
  const auto print = [&](const etcdserverpb::RangeResponse& part, bool is_first, bool is_last) {
    *output.out << (is_first && is_last ? output.printer->Get(part, request)
                                        : output.printer->GetPart(part, is_first, is_last));
    return output.out->flush().good();
  };
  const RangeResult result = ReadInParts(client, request, print);
  if (result.call.verdict == Verdict::kDone || result.keys == 0) {
    return Report(result.call, "get", output);
  }
  if (!output.out->good()) return Fail(output, "get", "the output could not be written");
  return Fail(output, "get",
              "the output is incomplete, because the read broke off after " +
                  std::to_string(result.keys) + " keys: " + result.call.error);
}

int RunDel(Client* client, const Output& output, const etcdserverpb::DeleteRangeRequest& request) {
  return PrintResponse(output, "del", CallWrite<KV>(client, &KV::Stub::DeleteRange, request),
                       &Printer::Del);
}

int RunTxn(Client* client, const Output& output, const etcdserverpb::TxnRequest& request) {
  etcdserverpb::TxnResponse response;
  const auto rpc = Bind<KV>(&KV::Stub::Txn, request, &response);
  const CallResult result = IsReadOnly(request) ? client->Read(rpc) : client->Write(rpc);
  if (const int code = Report(result, "txn", output); code != kExitOk) return code;
  *output.out << output.printer->Txn(response);
  return kExitOk;
}

int RunCompact(Client* client, const Output& output,
               const etcdserverpb::CompactionRequest& request) {
  return PrintResponse(output, "compact", CallWrite<KV>(client, &KV::Stub::Compact, request),
                       &Printer::Done, "compacted revision " + std::to_string(request.revision()));
}

int RunMemberList(Client* client, const Output& output) {
  etcdserverpb::MemberListResponse response;
  const CallResult result = ListMembers(client, &response);
  if (const int code = Report(result, "member list", output); code != kExitOk) return code;
  *output.out << output.printer->MemberList(response);
  if (AreNamesHidden(response)) {
    *output.err << "raftkvctl: names, peer URLs and learners are shown only after a login; add "
                   "--user\n";
  }
  return kExitOk;
}

int RunStatus(Client* client, const Output& output, bool cluster) {
  const std::vector<std::string> endpoints = ChooseEndpoints(client, output, cluster, "status");
  int code = endpoints.empty() ? kExitFailed : kExitOk;
  std::vector<EndpointStatus> answers;
  for (const std::string& endpoint : endpoints) {
    EndpointStatus answer{endpoint, {}};
    const CallResult result = AskStatus(client, endpoint, &answer.response);
    if (result.verdict == Verdict::kDone) {
      answers.push_back(std::move(answer));
    } else {
      code = Fail(output, "status", endpoint + ": " + result.error);
    }
  }
  if (!answers.empty()) *output.out << output.printer->Status(answers);
  return code;
}

int RunHealth(Client* client, const Output& output, bool cluster) {
  const std::vector<std::string> endpoints = ChooseEndpoints(client, output, cluster, "health");
  int code = endpoints.empty() ? kExitFailed : kExitOk;
  std::vector<EndpointHealth> answers;
  // Healthy is a node through which a linearizable read gets an answer: it then reaches a leader,
  // which reaches a majority. Which key is of no matter.
  etcdserverpb::RangeRequest request;
  request.set_key("health");
  for (const std::string& endpoint : endpoints) {
    etcdserverpb::RangeResponse response;
    const auto start = std::chrono::steady_clock::now();
    const CallResult result =
        client->Probe(endpoint, Bind<KV>(&KV::Stub::Range, request, &response));
    const auto took = std::chrono::duration_cast<std::chrono::microseconds>(
        std::chrono::steady_clock::now() - start);
    // A node that refuses the key works too: it did a linearizable read to check the rights.
    const bool healthy =
        result.verdict == Verdict::kDone || result.code == grpc::StatusCode::PERMISSION_DENIED;
    if (!healthy) code = kExitFailed;
    answers.push_back(
        {endpoint, healthy, static_cast<uint64_t>(took.count()), healthy ? "" : result.error});
  }
  if (!answers.empty()) *output.out << output.printer->Health(answers);
  return code;
}

int RunMoveLeader(Client* client, const Output& output, uint64_t target) {
  std::vector<std::string> endpoints = client->options().endpoints;
  std::optional<Leader> leader = FindLeader(client, endpoints);
  if (!leader) {
    endpoints = ChooseEndpoints(client, output, /*cluster=*/true, "move-leader");
    leader = FindLeader(client, endpoints);
  }
  if (!leader) return Fail(output, "move-leader", "no node says that it leads");
  etcdserverpb::MoveLeaderRequest request;
  request.set_targetid(target);
  etcdserverpb::MoveLeaderResponse response;
  const CallResult result = client->Once(
      leader->endpoint, Bind<Maintenance>(&Maintenance::Stub::MoveLeader, request, &response));
  if (result.verdict == Verdict::kUnknown) {
    *output.err << "raftkvctl: move-leader: outcome unknown: leadership may still move; see "
                   "'raftkvctl status' ("
                << result.error << ")\n";
    return kExitUnknown;
  }
  if (const int code = Report(result, "move-leader", output); code != kExitOk) return code;
  *output.out << output.printer->Done(
      response, "Leadership transferred from " + IdText(leader->id) + " to " + IdText(target));
  return kExitOk;
}

}  // namespace raftkv::tools::ctl
