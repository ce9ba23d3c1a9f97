#include "server/peer/peer_hash.h"

#include "raft.grpc.pb.h"
#include "server/net/peer_metadata.h"

namespace raftkv::server {
namespace {

constexpr auto kStopPoll = std::chrono::milliseconds(100);
constexpr auto kHashTimeout = std::chrono::minutes(5);  // hashing a large state takes long

}  // namespace

StatusOr<HashKvAnswer> AskHashKv(const HashKvQuestion& question,
                                 const std::function<bool()>& stop) {
  peer::v1::HashKvRequest request;
  request.set_revision(question.revision);
  request.set_hash_optional(true);
  peer::v1::HashKvResponse response;
  const auto deadline = std::chrono::system_clock::now() + kHashTimeout;
  const auto attempt = [&](const std::shared_ptr<grpc::Channel>& channel) {
    peer::v1::Peer::Stub stub(channel);
    grpc::ClientContext context;
    AddPeerMetadata(&context, question.cluster, question.from, question.to, "");
    context.set_deadline(deadline);
    grpc::CompletionQueue queue;
    grpc::Status status;
    const auto call = stub.AsyncHashKv(&context, request, &queue);
    call->Finish(&response, &status, nullptr);
    void* tag = nullptr;
    bool ok = false;
    while (queue.AsyncNext(&tag, &ok, std::chrono::system_clock::now() + kStopPoll) ==
           grpc::CompletionQueue::TIMEOUT) {
      if (stop && stop()) context.TryCancel();
    }
    return status;
  };
  const grpc::Status status =
      question.dialer.CallPeer(question.url, /*is_repeatable=*/true, attempt);
  RAFTKV_RETURN_IF_ERROR(FromPeerStatus(status, "hashing at " + question.url.HostPort()));
  return HashKvAnswer{response.hash(),
                      response.revision(),
                      Index(response.applied_index()),
                      response.current_revision(),
                      response.compact_revision(),
                      response.leases_hash(),
                      Index(response.leases_index())};
}

}  // namespace raftkv::server
