#include "server/api/request_path.h"

#include "common/random_id.h"
#include "server/replica/member_rules.h"
#include "server/upkeep/restored_revision.h"
#include "store/validate.h"

namespace raftkv::server {
namespace {

// Holds the permit of Admission::Keep until the last piece of a write's response has left.
class KeptResponse final : public UnsentAnswer {
 public:
  explicit KeptResponse(std::shared_ptr<void> permit) : permit_(std::move(permit)) {}
  void Release(size_t /*bytes*/) override {}
  bool is_in_budget() const override { return false; }

 private:
  const std::shared_ptr<void> permit_;
};

}  // namespace

RequestPath::RequestPath(const Options& options, const store::KvStore* store, Admission* admission,
                         RaftAccess* raft, const rpc::EventLoop* event_loop, WorkerPool* readers,
                         ReadLanes* lanes)
    : options_(options),
      store_(store),
      admission_(admission),
      raft_(raft),
      event_loop_(event_loop),
      readers_(readers),
      lanes_(lanes),
      next_request_id_(RandomId()) {}

void RequestPath::FillHeader(etcdserverpb::ResponseHeader* header) const {
  header->set_cluster_id(options_.cluster.value());
  header->set_member_id(options_.self.value());
  header->set_raft_term(raft_->term().value());
}

StatusOr<bool> RequestPath::IsRetry(const RequestContext& context) const {
  if (!context.session.present()) return false;
  const store::ClusterClock clock = raft_->cluster_clock();
  return store_->IsRepeated(context.session,
                            clock.known() ? clock.Read(std::chrono::steady_clock::now()) : 0);
}

void RequestPath::Barrier(ReadNeeds needs, std::function<void(Status)> done,
                          std::chrono::milliseconds timeout, Holder holder) {
  // Asks after the barrier, so that a member that starts late finds the raise in the log.
  auto raise_if_awaited = [this, done = std::move(done)](Status confirmed) {
    const store::AppliedRecord applied = store_->applied();
    if (!confirmed.ok() || !applied.awaits_raise) return done(std::move(confirmed));
    const std::string body = RaiseAfterRestore(applied, static_cast<int64_t>(WallClockMs()));
    raft_->Write(store::EncodeCommand(store::CommandType::kRaiseRevision, NextRequestId(), {}, body,
                                      ToLog(OwnContext().caller)),
                 [done](store::ApplyResult&& result) { done(std::move(result.status)); },
                 {Claim::kOwn});
  };
  raft_->ReadBarrier(std::move(raise_if_awaited), timeout, Claim::ForRead(needs, holder), needs);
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

Status RequestPath::Spill(size_t response_bytes, Holder holder,
                          const std::function<void(store::EncodedKeys*)>& move_keys,
                          int64_t revision, Bulk* bulk) const {
  if (lanes_->spill_space() == nullptr || !admission_->MustSpill(response_bytes))
    return Status::Ok();
  bulk->keys = std::make_shared<store::EncodedKeys>();
  bulk->keys->SpillTo(lanes_->spill_space(), /*memory_max=*/0);
  move_keys(bulk->keys.get());
  std::shared_ptr<void> permit = admission_->Keep(bulk->keys->memory_bytes(), holder);
  if (permit == nullptr) return ErrAnswerTooLarge(revision);
  bulk->memory = std::make_shared<KeptResponse>(std::move(permit));
  return Status::Ok();
}

Status RequestPath::CheckVoting() const {
  return raft_->serves_clients() ? Status::Ok() : ErrLearnerUnsupported();
}

Status RequestPath::CheckLeader(const RequestContext& context) const {
  if (!context.requires_leader || raft_->awaits_first_leader()) return Status::Ok();
  // The call then gets its error from AwaitStart, which knows why the member holds back.
  if (!raft_->has_replayed()) return Status::Ok();
  return raft_->has_leader() ? Status::Ok() : ErrNoLeader();
}

}  // namespace raftkv::server
