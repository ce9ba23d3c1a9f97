#include "server/peer/first_start_wait.h"

#include <algorithm>
#include <set>

#include "common/log.h"
#include "common/random_id.h"
#include "common/stop.h"
#include "raft.grpc.pb.h"
#include "server/net/peer_metadata.h"
#include "server/peer/peer_service.h"
#include "wal/first_start.h"

namespace raftkv::server {
namespace {

using Clock = std::chrono::steady_clock;

constexpr auto kLogEvery = std::chrono::seconds(10);

// Answers other members at the peer URLs until it goes away.
class Answering {
 public:
  Answering(const FirstStartOptions& options, wal::FirstStart* first)
      : service_(options.cluster, options.self, Handlers(first)) {}

  Status Start(const std::vector<Url>& urls, const AcceptorTls& tls) {
    RAFTKV_RETURN_IF_ERROR(service_.Listen(urls, /*event_loop=*/nullptr, &connections_, tls));
    service_.Start();
    return Status::Ok();
  }

 private:
  static PeerHandlers Handlers(wal::FirstStart* first) {
    PeerHandlers handlers;
    handlers.first_start = [first](NodeId asker) { return first->Answer(asker); };
    return handlers;
  }

  // The database is not open yet: what is left with the lowest limit is enough.
  ConnectionLimit connections_{"peer", ShareDescriptors(kDescriptorsMin).peers_end};
  PeerService service_;
};

// kUnimplemented: the member is of a version that does not know the question. kFailedPrecondition:
// this member was removed. kUnavailable: anything that may pass, or that only the operator can
// settle.
StatusOr<wal::FirstStartAnswer> Ask(const FirstStartOptions& options, const MemberOptions& member,
                                    const std::stop_token& stop) {
  const auto stub = peer::v1::Peer::NewStub(options.dialer.ConnectToPeer(member.peer_url));
  grpc::ClientContext context;
  AddPeerMetadata(&context, options.cluster, options.self, member.id, "");
  context.set_deadline(std::chrono::system_clock::now() + options.ask_timeout);
  const std::stop_callback cancel(stop, [&context] { context.TryCancel(); });
  peer::v1::FirstStartResponse response;
  const grpc::Status status = stub->FirstStart(&context, {}, &response);
  if (IsRemovedStatus(status)) return Status(Code::kFailedPrecondition, status.error_message());
  if (status.error_code() == grpc::StatusCode::FAILED_PRECONDITION) {
    return Status(Code::kUnavailable, ", which says: " + status.error_message());
  }
  if (status.error_code() == grpc::StatusCode::UNIMPLEMENTED)
    return Status(Code::kUnimplemented, "");
  if (!status.ok()) return Status(Code::kUnavailable, "");
  return wal::FirstStartAnswer{response.directory(), response.started(),
                               response.asker_directory()};
}

Status LostDirectory(const MemberOptions& witness, NodeId self) {
  return {Code::kFailedPrecondition,
          "this member belongs to a cluster that has started already, as member " + witness.name +
              " says, and its data directory is gone. " + HowToReplaceLostMember(self) +
              ". If the cluster has never served a request, remove the data directories of all "
              "members instead and start them together"};
}

class Round {
 public:
  Round(const FirstStartOptions& options, wal::FirstStart* first)
      : options_(options), first_(first) {}

  // Asks every member whose answer is missing, once.
  Status Run(const std::stop_token& stop) {
    const std::set<NodeId> missing = first_->missing();
    waiting_for_.clear();
    for (const MemberOptions& member : options_.members) {
      if (!missing.contains(member.id)) continue;
      if (stop.stop_requested()) return ErrStopRequested();
      const StatusOr<wal::FirstStartAnswer> answer = Ask(options_, member, stop);
      if (answer.ok()) {
        const Status taken = first_->Take(member.id, *answer);
        if (taken.code() == Code::kFailedPrecondition) return LostDirectory(member, options_.self);
        RAFTKV_RETURN_IF_ERROR(taken);
      } else if (answer.status().code() == Code::kUnimplemented) {
        // A version from before this question creates its database without asking.
        return LostDirectory(member, options_.self);
      } else if (answer.status().code() == Code::kFailedPrecondition) {
        return answer.status();
      } else {
        waiting_for_ += (waiting_for_.empty() ? "" : "; ") + member.name + " (" +
                        member.peer_url.ToString() + ")" + answer.status().message();
      }
    }
    return Status::Ok();
  }

  const std::string& waiting_for() const { return waiting_for_; }

 private:
  const FirstStartOptions& options_;
  wal::FirstStart* const first_;
  std::string waiting_for_;
};

}  // namespace

Status WaitForFirstStart(const FirstStartOptions& options, const std::stop_token& stop) {
  std::set<NodeId> others;
  for (const MemberOptions& member : options.members) {
    if (member.id != options.self) others.insert(member.id);
  }
  RAFTKV_ASSIGN_OR_RETURN(const std::unique_ptr<wal::FirstStart> first,
                          wal::FirstStart::Open(options.record_path, others, RandomId()));
  if (first->may_start()) return Status::Ok();
  Answering answering(options, first.get());
  RAFTKV_RETURN_IF_ERROR(answering.Start(options.listen_peer_urls, options.tls));
  Round round(options, first.get());
  Clock::time_point log_at = Clock::now() + kLogEvery / 10;
  while (true) {
    RAFTKV_RETURN_IF_ERROR(round.Run(stop));
    if (first->may_start()) return Status::Ok();
    if (Clock::now() >= log_at) {
      LogInfo("a new cluster starts once all of its members have been up together; waiting for {}",
              round.waiting_for());
      log_at = Clock::now() + kLogEvery;
    }
    if (WaitForStop(stop, options.pause)) return ErrStopRequested();
  }
}

}  // namespace raftkv::server
