#include "tools/ctl/activity/questions.h"

#include <algorithm>

#include "activity.grpc.pb.h"
#include "common/formats/moment.h"
#include "tools/ctl/call.h"

namespace raftkv::tools::ctl {
namespace {

using ActivityStub = raftkvpb::Activity::Stub;

Status ActivityStatus(const CallResult& result, const char* advice_if_denied) {
  if (result.verdict == Verdict::kDone) return Status::Ok();
  if (result.code == grpc::StatusCode::UNIMPLEMENTED)
    return {Code::kUnimplemented, result.endpoint + " is etcd, which does not record that"};
  const bool is_denied = result.code == grpc::StatusCode::PERMISSION_DENIED;
  return {Code::kUnavailable, result.error + (is_denied ? advice_if_denied : "")};
}

constexpr char kReadablePrefixAdvice[] = "; give a prefix of which you may read all keys";

}  // namespace

StatusOr<raftkvpb::RecentResponse> AskRecent(Client* client,
                                             raftkvpb::RecentRequest::Subject subject,
                                             int64_t since_ms, const std::vector<int64_t>& leases) {
  raftkvpb::RecentRequest request;
  request.set_subject(subject);
  request.set_since_ms(since_ms);
  request.mutable_leases()->Add(leases.begin(), leases.end());
  raftkvpb::RecentResponse response;
  const CallResult result =
      client->Read(Bind<raftkvpb::Activity>(&ActivityStub::Recent, request, &response));
  RAFTKV_RETURN_IF_ERROR(ActivityStatus(result, "; this needs the role root"));
  return response;
}

StatusOr<raftkvpb::SpaceResponse> AskSpace(Client* client, const raftkvpb::SpaceRequest& request,
                                           bool is_patient) {
  raftkvpb::SpaceResponse response;
  const Client::Rpc rpc = Bind<raftkvpb::Activity>(&ActivityStub::Space, request, &response);
  const auto without_deadline = [&rpc](const auto& channel, grpc::ClientContext* context, auto) {
    return rpc(channel, context);
  };
  const CallResult result =
      is_patient ? client->ReadAtLength(/*first_endpoint=*/0, without_deadline) : client->Read(rpc);
  RAFTKV_RETURN_IF_ERROR(ActivityStatus(result, kReadablePrefixAdvice));
  return response;
}

StatusOr<raftkvpb::LocksResponse> AskLocks(Client* client, const std::string& prefix) {
  raftkvpb::LocksRequest request;
  request.set_prefix(prefix);
  raftkvpb::LocksResponse response;
  const CallResult result =
      client->Read(Bind<raftkvpb::Activity>(&ActivityStub::Locks, request, &response));
  RAFTKV_RETURN_IF_ERROR(ActivityStatus(result, kReadablePrefixAdvice));
  return response;
}

int ReportMissing(const raftkvpb::RecentResponse& response, const char* command,
                  const Output& output) {
  output.out->flush();
  for (const raftkvpb::MemberStart& start : response.starts()) {
    *output.err << "note: " << start.member() << " remembers only requests since its start, "
                << FormatSpan(std::max<int64_t>(response.time_ms() - start.time_ms(), 0))
                << " ago\n";
  }
  for (const raftkvpb::MissingMember& missing : response.missing())
    Fail(output, command, "this lacks what " + missing.member() + " knows: " + missing.error());
  return response.missing().empty() ? kExitOk : kExitFailed;
}

}  // namespace raftkv::tools::ctl
