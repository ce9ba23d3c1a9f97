#include "tools/ctl/members/consent.h"

#include "cluster.grpc.pb.h"
#include "tools/ctl/call.h"
#include "tools/ctl/subcommands.h"

namespace raftkv::tools::ctl {

CallResult Consent::Obtain(const raftkvpb::PreviewRequest& change) {
  if (is_given_) return {.verdict = Verdict::kDone};
  raftkvpb::PreviewResponse response;
  const CallResult result =
      client_->Read(Bind<raftkvpb::Members>(&raftkvpb::Members::Stub::Preview, change, &response));
  // etcd has no such call. It only guards its quorum.
  if (result.verdict != Verdict::kDone && result.code != grpc::StatusCode::UNIMPLEMENTED)
    return result;
  if (!response.risk().empty()) {
    *output_.err << "This leaves the cluster less safe.\n" << response.risk() << "\n";
    if (!IsConfirmed(output_.err)) {
      return {.error = "the change was not confirmed; answer y, or use --yes",
              .code = grpc::StatusCode::CANCELLED};
    }
  }
  is_given_ = true;
  return {.verdict = Verdict::kDone};
}

int ObtainConsent(Client* client, const Output& output, const char* command, bool is_given,
                  const raftkvpb::PreviewRequest& change) {
  return Report(Consent(client, output, is_given).Obtain(change), command, output);
}

}  // namespace raftkv::tools::ctl
