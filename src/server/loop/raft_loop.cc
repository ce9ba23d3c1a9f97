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

bool HasLargeResponse(const store::ApplyResult& result) {
  const auto is_large = [](const auto* response) {
    return response != nullptr && response->ByteSizeLong() > MemoryBudget::kSmallBytes;
  };
  return is_large(std::get_if<etcdserverpb::PutResponse>(&result.response)) ||
         is_large(std::get_if<etcdserverpb::DeleteRangeResponse>(&result.response)) ||
         is_large(std::get_if<etcdserverpb::TxnResponse>(&result.response));
}

}  // namespace

uint64_t WallClockMs() {
  const auto since_1970 = std::chrono::system_clock::now().time_since_epoch();
  const auto ms = std::chrono::duration_cast<std::chrono::milliseconds>(since_1970).count();
  return static_cast<uint64_t>(std::max<int64_t>(ms, 0));
}

RaftLoop::RaftLoop(const RaftLoopOptions& options, std::unique_ptr<raft::Core> core,
                   const store::LogSummary& log, Transport* transport, store::ApplyLoop* apply_loop,
                   RaftLoopHooks hooks)
    : options_(options),
      transport_(transport),
      apply_loop_(apply_loop),
      hooks_(std::move(hooks)),
      mailbox_(std::numeric_limits<size_t>::max()),
      votes_(core->membership().IsVoter(core->id())),
      serves_clients_(votes_ || core->membership().IsStandby(core->id())),
      replica_({.tick = options.tick,
                .election_ticks = options.election_ticks,
                .awaits_backup = options.awaits_backup},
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
  {
    const MutexLock lock(&shares_mutex_);
    is_closed_ = true;
  }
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

void RaftLoop::Refuse(const store::ApplyCallback& done, Status status) {
  refused_.fetch_add(1, std::memory_order_relaxed);
  store::ApplyResult result;
  result.status = std::move(status);
  done(std::move(result));
}

void RaftLoop::LimitWrites(uint64_t bytes) {
  const MutexLock lock(&shares_mutex_);
  shares_.LimitBytes(bytes);
}

void RaftLoop::Write(std::string command, store::ApplyCallback done, const Claim& claim,
                     Term only_in, bool ends_at_commit, const std::atomic<bool>* client_left) {
  const Clock::time_point now = Clock::now();
  Mail mail(std::in_place_type<ReplicaWrite>);
  auto& write = std::get<ReplicaWrite>(mail);
  write.id = store::CommandRequestId(command);
  write.command = std::move(command);
  write.deadline = now + options_.request_timeout;
  write.only_in = only_in;
  write.ends_at_commit = ends_at_commit;
  write.client_left = client_left;
  // All writes share the apply thread, so a client's own loop makes the answer.
  rpc::EventLoop* const loop = claim.kind == Claim::kOwn ? nullptr : rpc::EventLoop::OfClients();

  std::optional<Ticket> ticket = RequestShares::TakeMemory(options_.memory, claim, write);
  shares_mutex_.lock();
  shares_.OnBacklog(backlog_.load(std::memory_order_relaxed));
  ticket = shares_.AdmitWrite(ticket);
  if (!ticket) {
    shares_mutex_.unlock();
    return Refuse(done, ErrTooManyRequests());
  }
  write.done = [this, ticket = *ticket, loop,
                done = std::move(done)](store::ApplyResult&& result) mutable {
    EndWrite(ticket, /*has_failed=*/result.committed_at == Clock::time_point());
    // Large responses must not pile up in front of the loop, nor make it wait for their files.
    if (loop == nullptr || HasLargeResponse(result)) return done(std::move(result));
    loop->Post([done = std::move(done), result = std::move(result)]() mutable {
      done(std::move(result));
    });
  };
  const bool is_closed = is_closed_;
  const bool begins = shares_.BeginOrKeep(*ticket, &write, now);
  const bool has_passed = begins ? mailbox_.TryPush(std::move(mail)) : PassWrites(now);
  shares_mutex_.unlock();
  if (has_passed) return Wake();
  // NOLINTNEXTLINE(bugprone-use-after-move): a closed mailbox leaves it untouched
  if (begins) return Refuse(std::get<ReplicaWrite>(mail).done, ErrStopped());
  if (is_closed) FailWaitingWrites(/*fails_all=*/true, ErrStopped());
}

void RaftLoop::EndWrite(const Ticket& ticket, bool has_failed) {
  const Clock::time_point now = Clock::now();
  shares_mutex_.lock();
  shares_.EndWrite(ticket, has_failed, now);
  const bool has_passed = shares_.has_waiting_writes() && PassWrites(now);
  shares_mutex_.unlock();
  if (has_passed) Wake();
}

bool RaftLoop::PassWrites(Clock::time_point now) {
  bool has_passed = false;
  shares_.OnBacklog(backlog_.load(std::memory_order_relaxed));
  while (std::optional<ReplicaWrite> write = is_closed_ ? std::nullopt : shares_.NextWrite(now))
    has_passed = mailbox_.TryPush(*std::move(write));
  return has_passed;
}

void RaftLoop::FailWaitingWrites(bool fails_all, const Status& status) {
  const Clock::time_point now = Clock::now();
  shares_mutex_.lock();
  const std::vector<ReplicaWrite> expired =
      fails_all ? shares_.TakeAll(now) : shares_.TakeExpired(now);
  shares_mutex_.unlock();
  for (const ReplicaWrite& write : expired) Refuse(write.done, status);
}

std::optional<RaftLoop::Ticket> RaftLoop::AdmitRead(const Claim& claim) {
  const MutexLock lock(&shares_mutex_);
  return shares_.AdmitRead(claim);
}

RaftLoop::ReadCallback RaftLoop::EndingRead(const Ticket& ticket, ReadCallback ready) {
  return [this, ticket, ready = std::move(ready)](Status status) {
    shares_mutex_.lock();
    shares_.EndRead(ticket);
    shares_mutex_.unlock();
    ready(std::move(status));
  };
}

void RaftLoop::ReadBarrier(ReadCallback ready, std::chrono::milliseconds timeout,
                           const Claim& claim, ReadNeeds needs) {
  if (const Health now = health(); now.is_stuck() && claim.kind != Claim::kOwn)
    return ready(ErrorFor(now));
  const auto ticket = AdmitRead(claim);
  if (!ticket) return ready(ErrTooManyRequests());
  ReplicaRead read;
  read.needs = needs;
  read.ready = EndingRead(*ticket, std::move(ready));
  read.deadline = Clock::now() + (timeout.count() > 0 ? timeout : options_.request_timeout);
  Mail mail(std::move(read));
  if (!Post(std::move(mail))) std::get<ReplicaRead>(mail).ready(ErrStopped());
}

void RaftLoop::ReadBarrierOn(rpc::EventLoop* loop, ReadCallback ready, Holder holder) {
  if (const Health now = health(); now.is_stuck()) return ready(ErrorFor(now));
  const auto ticket = AdmitRead({Claim::kClient, holder});
  if (!ticket) return ready(ErrTooManyRequests());
  using Reads = std::vector<std::pair<Ticket, ReadCallback>>;
  thread_local Reads gathered;
  gathered.emplace_back(*ticket, std::move(ready));
  if (gathered.size() > 1) return;
  // The barrier begins after the last of them has arrived, so it holds for each.
  loop->Post([this, loop] {
    const auto reads = std::make_shared<Reads>(std::exchange(gathered, {}));
    const auto go_back = [this, loop, reads](Status status) {
      shares_mutex_.lock();
      for (const auto& read : *reads) shares_.EndRead(read.first);
      shares_mutex_.unlock();
      loop->Post([reads, status = std::move(status)] {
        for (const auto& read : std::exchange(*reads, {})) read.second(status);
      });
    };
    if (!Post(ReplicaRead{go_back, Clock::now() + options_.request_timeout, reads->size()}))
      go_back(ErrStopped());
  });
}

void RaftLoop::AwaitStart(bool requires_leader, ReadCallback ready, Holder holder) {
  const auto ticket = AdmitRead({Claim::kClient, holder});
  if (!ticket) return ready(ErrTooManyRequests());
  const ReadCallback end = EndingRead(*ticket, std::move(ready));
  if (!Post(ReplayWaiter{{end, Clock::now() + options_.request_timeout}, requires_leader}))
    end(ErrStopped());
}

void RaftLoop::ChangeMembers(ConfigChange change, ConfigDone done) {
  Mail mail(
      MembersRequest{std::move(change), std::move(done), Clock::now() + options_.request_timeout});
  if (!Post(std::move(mail))) std::get<MembersRequest>(mail).done(ErrStopped());
}

void RaftLoop::TransferLeadership(NodeId target, std::function<void(Status)> done,
                                  bool outranks_preference) {
  Mail mail(LeadershipTransfer{target, std::move(done), Clock::now() + options_.transfer_timeout,
                               outranks_preference});
  if (!Post(std::move(mail))) std::get<LeadershipTransfer>(mail).done(ErrStopped());
}

void RaftLoop::CutLog(Index index) { Post(Cut{index}); }

void RaftLoop::SetHold(raft::Hold hold, Index needed) { Post(HoldRequest{hold, needed}); }

void RaftLoop::OnSnapshotReady(NodeId from, Term term, raft::SnapshotMeta snapshot,
                               std::function<void(bool taken)> done) {
  Mail mail(SnapshotReady{from, term, std::move(snapshot), std::move(done)});
  if (!Post(std::move(mail))) std::get<SnapshotReady>(mail).done(false);
}

void RaftLoop::OnSnapshotSent(NodeId to, Index last) { Post(SnapshotSent{to, last}); }

void RaftLoop::OnPeerBatch(NodeId from, peer::v1::FrameBatch&& batch) {
  if (peer_batches_.load(std::memory_order_relaxed) >= kPeerBatchesMax) {
    peer_batches_dropped_.fetch_add(1, std::memory_order_relaxed);
    return;
  }
  peer_batches_.fetch_add(1, std::memory_order_relaxed);
  Post(PeerInput{from, std::move(batch)});
}

void RaftLoop::OnAppended(raft::AppendSeq seq) { PostCompletion(Appended{seq}, awaits_appended_); }

void RaftLoop::OnApplied(Index index) { PostCompletion(Applied{index}, awaits_applied_); }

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
  shares_mutex_.lock();
  const RequestStats requests = shares_.stats();
  shares_mutex_.unlock();
  std::lock_guard lock(status_mutex_);
  RaftStatus status = status_;
  status.requests = requests;
  status.proposals_failed += refused_.load(std::memory_order_relaxed);
  status.peer_batches_dropped = peer_batches_dropped_.load(std::memory_order_relaxed);
  return status;
}

// --- The raft thread --------------------------------------------------------------------------

RaftLoop::Clock::time_point RaftLoop::TakeTurn() {
  if (options_.memory->HasChanged(&seen_budget_)) replica_.FitTo(*options_.memory);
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
  } else if (auto* ended = std::get_if<StreamEnded>(&mail)) {
    if (replica_.OnStreamEnded(ended->from)) {
      probe_.Begin(ended->from, transport_->AddressesOf(ended->from));
    }
  } else if (auto* gone = std::get_if<PeerGone>(&mail)) {
    replica_.OnPeerGone(gone->peer);
  } else if (auto* appended = std::get_if<Appended>(&mail)) {
    replica_.OnAppended(appended->seq);
  } else if (auto* applied = std::get_if<Applied>(&mail)) {
    replica_.OnApplied(applied->index, Clock::now());
  } else if (auto* transfer = std::get_if<LeadershipTransfer>(&mail)) {
    replica_.TransferLeadership(std::move(*transfer));
  } else if (auto* members = std::get_if<MembersRequest>(&mail)) {
    replica_.ChangeMembers(std::move(members->change), std::move(members->done), members->deadline);
  } else if (auto* cut = std::get_if<Cut>(&mail)) {
    replica_.CutLog(cut->index);
  } else if (std::holds_alternative<PreferenceStated>(mail)) {
    replica_.FollowPreferenceAgain();
  } else if (auto* hold = std::get_if<HoldRequest>(&mail)) {
    replica_.SetHold(hold->hold, hold->needed);
  } else if (auto* ready = std::get_if<SnapshotReady>(&mail)) {
    ready->done(replica_.OnSnapshotReady(ready->from, ready->term, std::move(ready->snapshot)));
  } else if (auto* sent = std::get_if<SnapshotSent>(&mail)) {
    replica_.OnSnapshotSent(sent->to, sent->last);
  } else if (auto* waiter = std::get_if<ReplayWaiter>(&mail)) {
    replica_.AwaitStart(std::move(waiter->read), waiter->requires_leader);
  }
}

void RaftLoop::HandlePeer(PeerInput&& input) {
  peer_batches_.fetch_sub(1, std::memory_order_relaxed);
  if (input.batch.notes().has_health()) {
    replica_.OnHealthNote(input.from, DecodeHealthNote(input.batch.notes().health()));
  }
  for (auto& frame : *input.batch.mutable_frames()) {
    const Term term(frame.term());
    if (frame.takes_bound_writes()) replica_.OnLeaderTakesBoundWrites(term);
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
      if (hooks_.lease_frame) hooks_.lease_frame(input.from, std::move(frame));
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
  backlog_.store(status.last - std::min(status.applied, status.last), std::memory_order_relaxed);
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

void RaftLoop::SendSnapshot(NodeId to, Term term, Index first_index) {
  if (hooks_.snapshot_wanted) {
    hooks_.snapshot_wanted(to, term, first_index);
  } else {
    replica_.OnSnapshotSent(to, Index());
  }
}

void RaftLoop::Apply(store::ApplyBatch batch) {
  uint64_t bytes = 0;
  for (const Entry& entry : batch.entries) bytes += entry.bytes().size();
  bytes_applied_.fetch_add(bytes, std::memory_order_relaxed);
  apply_loop_->Submit(std::move(batch));
}

void RaftLoop::Install(const raft::SnapshotMeta& snapshot) {
  if (hooks_.installing) hooks_.installing(snapshot);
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
  if (hooks_.health_changed) hooks_.health_changed(health);
}

void RaftLoop::OnBacklog(BacklogUpdate update) {
  if (hooks_.backlog_changed) hooks_.backlog_changed(std::move(update));
}

void RaftLoop::OnReplayed() {
  has_replayed_ = replica_.has_replayed();
  if (hooks_.replayed) hooks_.replayed();
}

void RaftLoop::OnRoleChange(const raft::RoleChange& change) {
  has_leader_ = replica_.has_leader();
  awaits_first_leader_ = replica_.awaits_first_leader();
  if (hooks_.role_changed) hooks_.role_changed(change);
}

void RaftLoop::OnMembershipChange(const Membership& membership) {
  votes_ = membership.IsVoter(replica_.core().id());
  serves_clients_ = votes_ || membership.IsStandby(replica_.core().id());
  if (hooks_.membership_changed) hooks_.membership_changed(membership);
}

void RaftLoop::OnMembershipCommitted(const Membership& membership) {
  if (hooks_.membership_committed) hooks_.membership_committed(membership);
}

void RaftLoop::OnRemoved() {
  if (hooks_.removed) hooks_.removed();
}

}  // namespace raftkv::server
