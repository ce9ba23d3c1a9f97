#include "tools/ctl/raise_revision.h"

#include "revisions.grpc.pb.h"
#include "tools/ctl/call.h"

namespace raftkv::tools::ctl {

StatusOr<bool> RaiseRevisionAbove(Client* client, int64_t revision) {
  raftkvpb::RaiseRequest request;
  request.set_above(revision);
  etcdserverpb::CompactionResponse response;
  // It needs no session, because a second raise does no harm.
  const CallResult result = client->Read(
      Bind<raftkvpb::Revisions>(&raftkvpb::Revisions::Stub::Raise, request, &response));
  if (result.verdict == Verdict::kDone) return true;
  if (result.code == grpc::StatusCode::UNIMPLEMENTED ||
      result.code == grpc::StatusCode::FAILED_PRECONDITION ||
      result.code == grpc::StatusCode::PERMISSION_DENIED) {
    return false;
  }
  return Status(Code::kUnavailable, "raising the revision: " + result.error);
}

}  // namespace raftkv::tools::ctl
