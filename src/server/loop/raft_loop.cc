#include "server/loop/raft_loop.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "common/etcd_errors.h"
#include "common/events/events.h"
#include "common/log.h"
#include "server/peer/health_codec.h"
#include "server/peer/peer_codec.h"
#include "store/records/command.h"

namespace raftkv::server {
namespace {

using Refused = peer::v1::ForwardRefused;

// The maximum number of unread batches from peers. More are dropped.
constexpr size_t kPeerBatchesMax = 4096;

Refused::Reason ToWire(ForwardRefusal reason) {
  switch (reason) {
    case ForwardRefusal::kNotLeader:
      return Refused::NOT_LEADER;
    case ForwardRefusal::kOverloaded:
      return Refused::OVERLOADED;
    case ForwardRefusal::kInvalid:
      return Refused::INVALID;
  }
  return Refused::NOT_LEADER;
}

ForwardRefusal FromWire(Refused::Reason reason) {
  if (reason == Refused::OVERLOADED) return ForwardRefusal::kOverloaded;
  return reason == Refused::INVALID ? ForwardRefusal::kInvalid : ForwardRefusal::kNotLeader;
}

}  // namespace

RaftLoop::RaftLoop(const RaftLoopOptions& options, std::unique_ptr<raft::Core> core,
                   const store::LogSummary& log, Transport* transport, store::ApplyLoop* apply_loop,
                   RaftLoopHooks hooks)
    : RaftAccess(options.requests, options.request_timeout, options.memory),
      options_(options),
      transport_(transport),
      apply_loop_(apply_loop),
      hooks_(std::move(hooks)),
      mailbox_(std::numeric_limits<size_t>::max()),
      votes_(core->membership().IsVoter(core->id())),
      serves_clients_(votes_ || core->membership().IsStandby(core->id())),
      replica_({.tick = options.tick,
                .election_ticks = options.election_ticks,
                .awaits_backup = options.awaits_backup,
                .memory = options.memory},
               std::move(core), log, this) {
  has_replayed_ = replica_.has_replayed();
}

RaftLoop::~RaftLoop() { Stop(); }

void RaftLoop::Start(rpc::EventLoop* event_loop) {
  RAFTKV_CHECK(log_writer_ != nullptr, "SetLogWriter comes before Start");
  replica_.Start(Clock::now());
  PublishStatus();
  event_loop_ = event_loop;
  event_loop->SetTurn([this] { return TakeTurn(); });
}

void RaftLoop::Stop() {
  if (std::exchange(stopped_, true)) return;  // everybody is answered once
  probe_.Stop();
  Close();
  mailbox_.Close();
  rpc::EventLoop* const event_loop = event_loop_.exchange(nullptr);
  if (event_loop != nullptr) event_loop->SetTurn(nullptr);
  // What came in before it was closed, even if the loop was never started, wants an answer.
  mailbox_.Take(&mail_);
  for (Mail& item : mail_) Handle(std::move(item));
  mail_.clear();
  FailWaitingWrites(/*fails_all=*/true, ErrStopped());
  replica_.FailEverything();
}

// --- Any thread -------------------------------------------------------------------------------

void RaftLoop::Wake() {
  if (rpc::EventLoop* const loop = event_loop_) loop->Wake();
}

bool RaftLoop::Post(Mail&& mail) {
  if (!mailbox_.TryPush(std::move(mail))) return false;
  Wake();
  return true;
}

// The flag is read after the push, and TakeTurn looks into the mailbox after it has set the flag.
// So one of the two sees the other.
void RaftLoop::PostCompletion(Mail&& mail, const std::atomic<bool>& is_awaited) {
  if (mailbox_.TryPush(std::move(mail)) && is_awaited) Wake();
}

void RaftLoop::Pass(ReplicaRead&& read) {
  Mail mail(std::move(read));
  if (!Post(std::move(mail))) std::get<ReplicaRead>(mail).ready(ErrStopped());
}

void RaftLoop::Pass(ReplayWaiter&& waiter) {
  if (!Post([this, waiter] { replica_.AwaitStart(waiter.read, waiter.requires_leader); }))
    waiter.read.ready(ErrStopped());
}

void RaftLoop::ChangeMembers(ConfigChange change, ConfigDone done, ChangeTerms terms) {
  const Clock::time_point deadline = Clock::now() + options_.request_timeout;
  if (!Post([=, this] { replica_.ChangeMembers(change, done, terms, deadline); }))
    done(ErrStopped());
}

void RaftLoop::TransferLeadership(NodeId target, std::function<void(Status)> done,
                                  bool outranks_preference) {
  const LeadershipTransfer transfer{target, std::move(done),
                                    Clock::now() + options_.transfer_timeout, outranks_preference};
  if (!Post([this, transfer] { replica_.TransferLeadership(transfer); }))
    transfer.done(ErrStopped());
}

void RaftLoop::FollowPreferenceAgain() {
  Post([this] { replica_.FollowPreferenceAgain(); });
}

void RaftLoop::CutLog(Index index) {
  Post([this, index] { replica_.CutLog(index); });
}

void RaftLoop::SetHold(raft::Hold hold, Index needed) {
  Post([=, this] { replica_.SetHold(hold, needed); });
}

void RaftLoop::OnSnapshotReady(NodeId from, Term term, raft::SnapshotMeta snapshot,
                               std::function<void(bool taken)> done) {
  if (!Post([=, this] { done(replica_.OnSnapshotReady(from, term, snapshot)); })) done(false);
}

void RaftLoop::OnSnapshotSent(NodeId to, Index last) {
  Post([=, this] { replica_.OnSnapshotSent(to, last); });
}

void RaftLoop::OnStreamEnded(NodeId from) {
  Post([this, from] {
    if (replica_.OnStreamEnded(from)) probe_.Begin(from, transport_->AddressesOf(from));
  });
}

void RaftLoop::OnPeerBatch(NodeId from, peer::v1::FrameBatch&& batch) {
  if (peer_batches_.load(std::memory_order_relaxed) >= kPeerBatchesMax) {
    peer_batches_dropped_.fetch_add(1, std::memory_order_relaxed);
    return;
  }
  peer_batches_.fetch_add(1, std::memory_order_relaxed);
  Post(PeerInput{from, std::move(batch)});
}

void RaftLoop::OnAppended(raft::AppendSeq seq) {
  PostCompletion([this, seq] { replica_.OnAppended(seq); }, awaits_appended_);
}

void RaftLoop::OnApplied(Index index) {
  PostCompletion([this, index] { replica_.OnApplied(index, Clock::now()); }, awaits_applied_);
}

Health RaftLoop::HealthFromOutside() const {
  if (Clock::now() < verdict_expires_.load()) return health();
  return {HealthState::kStuck, HealthCause::kLoopHangs};
}

bool RaftLoop::LookForHang() {
  if (is_alone_ || Clock::now() < verdict_expires_.load())
    return looks_at_hang_.exchange(0) >= kLooksToBeSure;
  return looks_at_hang_ < kLooksToBeSure && ++looks_at_hang_ == kLooksToBeSure;
}

RaftStatus RaftLoop::status() const {
  const RequestStats requests = request_stats();
  std::lock_guard lock(status_mutex_);
  RaftStatus status = status_;
  status.requests = requests;
  status.proposals_failed += refused_writes();
  status.peer_batches_dropped = peer_batches_dropped_.load(std::memory_order_relaxed);
  return status;
}

// --- The raft thread --------------------------------------------------------------------------

RaftLoop::Clock::time_point RaftLoop::TakeTurn() {
  if (options_.memory->HasChanged(&seen_budget_)) replica_.FollowBudget();
  mailbox_.Take(&mail_);
  const Clock::time_point now = Clock::now();
  if (now >= next_expiry_) {
    next_expiry_ = now + options_.tick;
    FailWaitingWrites(/*fails_all=*/false, has_leader_ ? ErrTimeout() : ErrNoLeader());
  }
  if (!mail_.empty() || now >= replica_.NextDeadline()) {
    for (Mail& item : mail_) Handle(std::move(item));
    mail_.clear();
    replica_.Work(now, WallClockMs());
    awaits_appended_ = replica_.AwaitsAppended();
    awaits_applied_ = replica_.AwaitsApplied();
    PublishStatus();
  }
  // What the turn itself has put there woke nobody.
  return mailbox_.size() > 0 ? Clock::time_point() : replica_.NextDeadline();
}

void RaftLoop::Handle(Mail&& mail) {
  if (auto* write = std::get_if<ReplicaWrite>(&mail)) {
    replica_.Write(std::move(*write));
  } else if (auto* read = std::get_if<ReplicaRead>(&mail)) {
    replica_.Read(std::move(*read));
  } else if (auto* input = std::get_if<PeerInput>(&mail)) {
    HandlePeer(std::move(*input));
  } else {
    std::get<Task>(mail)();
  }
}

void RaftLoop::HandlePeer(PeerInput&& input) {
  peer_batches_.fetch_sub(1, std::memory_order_relaxed);
  if (input.batch.notes().has_health()) {
    replica_.OnHealthNote(input.from, DecodeHealthNote(input.batch.notes().health()));
  }
  for (auto& frame : *input.batch.mutable_frames()) {
    const Term term(frame.term());
    if (frame.has_forward()) {
      peer::v1::Forward& forward = *frame.mutable_forward();
      auto& payloads =
          term.none() ? *forward.mutable_payloads() : *forward.mutable_bound_payloads();
      replica_.OnForward(
          input.from, term,
          {std::make_move_iterator(payloads.begin()), std::make_move_iterator(payloads.end())});
      continue;
    }
    if (frame.has_forward_refused()) {
      const Refused& refused = frame.forward_refused();
      replica_.OnForwardRefused(term, {refused.request_ids().begin(), refused.request_ids().end()},
                                FromWire(refused.reason()));
      continue;
    }
    if (frame.has_lease_questions() || frame.has_lease_answers()) {
      hooks_.lease_frame(input.from, std::move(frame));
      continue;
    }
    StatusOr<raft::Message> message = DecodeMessage(input.from, replica_.core().id(), &frame);
    if (!message.ok()) {
      LogError("dropped a peer message from={:x} reason=\"{}\"", input.from.value(),
               message.status().message());
      continue;
    }
    replica_.Step(*std::move(message));
  }
}

void RaftLoop::PublishStatus() {
  RaftStatus status{replica_.status()};
  SetBacklog(status.last - std::min(status.applied, status.last));
  health_ = replica_.health();
  has_leader_ = replica_.has_leader();
  if (awaits_first_leader_) awaits_first_leader_ = replica_.awaits_first_leader();
  term_.store(status.term.value(), std::memory_order_relaxed);
  std::lock_guard lock(status_mutex_);
  if (status_.lost_acknowledged != status.lost_acknowledged) {
    const LogPosition owed = replica_.core().acknowledged().owed().at_least;
    if (status.lost_acknowledged) {
      LogEvent(EventKind::kRepair, LogLevel::kError,
               "entries are missing that this node acknowledged, up to index {} of term {}: it "
               "does not stand for election until it has them again",
               owed.index.value(), owed.term.value());
    } else {
      LogEvent(EventKind::kRepair, LogLevel::kInfo, "what this node acknowledged is whole again");
    }
  }
  status_ = std::move(status);
}

// --- What the replica wants done --------------------------------------------------------------

bool RaftLoop::Forward(NodeId leader, Term bound_to, std::vector<std::string> commands) {
  return transport_->Forward(leader, std::move(commands), bound_to);
}

void RaftLoop::RefuseForward(NodeId to, Term bound_to, const std::vector<uint64_t>& request_ids,
                             ForwardRefusal reason) {
  peer::v1::Frame frame;
  frame.set_term(bound_to.value());
  Refused* const refused = frame.mutable_forward_refused();
  for (const uint64_t id : request_ids) refused->add_request_ids(id);
  refused->set_reason(ToWire(reason));
  transport_->SendFrame(to, frame);
}

void RaftLoop::Apply(store::ApplyBatch batch) {
  uint64_t bytes = 0;
  for (const Entry& entry : batch.entries) bytes += entry.bytes().size();
  bytes_applied_.fetch_add(bytes, std::memory_order_relaxed);
  apply_loop_->Submit(std::move(batch));
}

void RaftLoop::Install(const raft::SnapshotMeta& snapshot) {
  hooks_.installing(snapshot);
  apply_loop_->SwitchTo(snapshot.id, snapshot.last.index);
}

WorkDelays RaftLoop::SampleWork() {
  verdict_expires_ = Clock::now() + replica_.judge().limits().cut_off_after;
  is_alone_ = votes_ && replica_.core().membership().voters.size() == 1;
  return sampler_.Sample(options_.tick);
}

void RaftLoop::SendHealthNote(NodeId to, const HealthNote& note) {
  transport_->SendNotes(to, EncodeHealthNote(note));
}

void RaftLoop::OnHealthChange(Health health) {
  health_ = health;
  if (health.is_stuck()) {
    FailWaitingWrites(/*fails_all=*/true, ErrorFor(health));
    apply_loop_->AbandonWaiters(OutcomeUnknown(ErrTimeout()));
  }
  hooks_.health_changed(health);
}

void RaftLoop::OnReplayed() {
  has_replayed_ = replica_.has_replayed();
  hooks_.replayed();
}

void RaftLoop::OnRoleChange(const raft::RoleChange& change) {
  health_ = replica_.health();
  has_leader_ = replica_.has_leader();
  awaits_first_leader_ = replica_.awaits_first_leader();
  hooks_.role_changed(change);
}

void RaftLoop::OnMembershipChange(const Membership& membership) {
  votes_ = membership.IsVoter(replica_.core().id());
  serves_clients_ = votes_ || membership.IsStandby(replica_.core().id());
  hooks_.membership_changed(membership);
}

}  // namespace raftkv::server
