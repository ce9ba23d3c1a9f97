#include "server/api/request_path.h"

#include "common/random_id.h"
#include "revisions.pb.h"
#include "server/replica/member_rules.h"
#include "store/mvcc/revision_clock.h"
#include "store/validate.h"

namespace raftkv::server {

RequestPath::RequestPath(const Options& options, const Alarms* alarms, const store::KvStore* store,
                         RaftLoop* raft_loop, const rpc::EventLoop* event_loop, WorkerPool* readers,
                         ReadLanes* lanes)
    : options_(options),
      alarms_(alarms),
      store_(store),
      raft_loop_(raft_loop),
      event_loop_(event_loop),
      readers_(readers),
      lanes_(lanes),
      next_request_id_(RandomId()) {}

void RequestPath::FillHeader(etcdserverpb::ResponseHeader* header) const {
  header->set_cluster_id(options_.cluster.value());
  header->set_member_id(options_.self.value());
  header->set_raft_term(raft_loop_->term().value());
}

void RequestPath::SubmitOwn(store::CommandType type, const std::string& body,
                            std::function<void(Status)> done, Term only_in) {
  raft_loop_->Write(
      store::EncodeCommand(type, NextRequestId(), {}, body, ToLog(OwnContext().caller)),
      [done = std::move(done)](store::ApplyResult&& result) { done(std::move(result.status)); },
      /*internal=*/true, only_in);
}

void RequestPath::Barrier(ReadNeeds needs, std::function<void(Status)> done,
                          std::chrono::milliseconds timeout) {
  // Asks after the barrier, so that a member that starts late finds the raise in the log.
  auto raise_if_awaited = [this, done = std::move(done)](Status confirmed) {
    const store::AppliedRecord applied = store_->applied();
    if (!confirmed.ok() || !applied.awaits_raise) {
      done(std::move(confirmed));
      return;
    }
    raftkvpb::RaiseCommand raise;
    raise.set_revision(store::RevisionToGoOnAt(applied.revision, std::chrono::system_clock::now()));
    raise.set_restored_at(applied.bumped_to);
    SubmitOwn(store::CommandType::kRaiseRevision, raise.SerializeAsString(), done);
  };
  raft_loop_->ReadBarrier(std::move(raise_if_awaited), timeout, /*internal=*/false, needs);
}

Status RequestPath::CheckApplicable(store::CommandType type, std::string_view command) {
  // The body of these is the request itself, which has just been parsed and validated.
  if (type == store::CommandType::kPut || type == store::CommandType::kDeleteRange ||
      type == store::CommandType::kTxn) {
    return Status::Ok();
  }
  const Status valid = store::ValidateCommand(command);
  if (valid.code() != Code::kCorruption) return valid;
  return InvalidArgument("raftkv: the request is malformed or nested too deeply");
}

Status RequestPath::CheckVoting() const {
  return raft_loop_->votes() ? Status::Ok() : ErrLearnerUnsupported();
}

Status RequestPath::CheckLeader(const RequestContext& context) const {
  if (!context.requires_leader || raft_loop_->awaits_first_leader()) return Status::Ok();
  return raft_loop_->has_leader() ? Status::Ok() : ErrNoLeader();
}

}  // namespace raftkv::server
