#include "server/lease/lease_member.h"

#include <algorithm>
#include <utility>

#include "common/etcd_errors.h"
#include "common/log.h"
#include "common/mutation.h"

namespace raftkv::server {
namespace {

// So many leases are read at a time while others wait.
constexpr size_t kLoadSize = 1000;

}  // namespace

LeaseMember::LeaseMember(const LeaseMemberOptions& options, uint64_t first_number,
                         store::KvStore* store, LeaseIo* io)
    : options_(options),
      store_(store),
      io_(io),
      keeper_({options.election_timeout}),
      relay_(first_number, options.election_timeout) {}

LeaseStats LeaseMember::stats() const {
  const LeaseCounts counts = leads_in_.none() ? LeaseCounts() : keeper_.counts();
  return {counts.leases, counts.overdue, renewals_, expired_};
}

// --- Inputs -----------------------------------------------------------------------------------

void LeaseMember::OnRole(Term leads_in, NodeId leader) {
  const bool new_leader = leader != leader_ && !leader.none();
  leader_ = leader;
  if (leads_in != leads_in_) {
    keeper_.StepDown();
    loading_ = false;
    leads_in_ = leads_in;
    asking_quorum_ = false;
    quorum_asked_ = {};
  }
  if (!leads_in_.none()) {
    for (LeaseQuestion& question : relay_.TakeAll()) Ask(std::move(question));
    return;
  }
  for (Waiting& waiting : std::exchange(waiting_, {})) {
    if (waiting.from.none()) {
      relay_.Add(std::move(waiting.question), now_);
    } else {
      waiting.question.done(ErrNotLeader());
    }
  }
  if (new_leader) relay_.OnNewLeader(now_);
}

void LeaseMember::OnEvents(const std::vector<store::LeaseEvent>& events) {
  using Kind = store::LeaseEvent::Kind;
  for (const store::LeaseEvent& event : events) {
    if (event.kind == Kind::kGranted && event.lease.granted <= inherited_to_) Load(event.lease);
    keeper_.OnEvent(event, now_);
  }
  try_again_ = true;
}

void LeaseMember::OnBacklog(const BacklogUpdate& update) {
  backlog_.Update(update);
  // Until its log is replayed, a member serves few calls, and so some clients can't renew.
  keeper_.SetPaused(backlog_.is_replaying(), now_);
  try_again_ = true;
}

void LeaseMember::Ask(LeaseQuestion question) {
  if (leads_in_.none()) {
    relay_.Add(std::move(question), now_);
  } else {
    Serve({std::move(question), NodeId(), now_});
  }
}

void LeaseMember::OnQuestion(NodeId from, const LeaseRelay::Sent& question) {
  // A member repeats its question every election timeout. The first copy's answer serves for all.
  if (!unanswered_.emplace(from, question.number).second) return;
  const auto answer = [this, from,
                       number = question.number](const StatusOr<LeaseStanding>& standing) {
    unanswered_.erase(std::make_pair(from, number));
    answers_[from].push_back({number, !standing.ok(), standing.ok() ? *standing : LeaseStanding()});
  };
  if (leads_in_.none()) {
    answer(ErrNotLeader());
  } else {
    Serve({{question.id, question.renew, answer, now_ + options_.request_timeout}, from, now_});
  }
}

void LeaseMember::OnAnswer(const LeaseAnswer& answer) {
  if (answer.not_leader) {
    relay_.OnRefused(answer.number, now_);
  } else {
    relay_.OnAnswer(answer.number, answer.standing);
  }
}

void LeaseMember::Stop() {
  for (const Waiting& waiting : std::exchange(waiting_, {})) waiting.question.done(ErrStopped());
  for (const LeaseQuestion& question : relay_.TakeAll()) question.done(ErrStopped());
}

LeaseMember::Time LeaseMember::Work() {
  if (now_ >= next_expiry_) {
    next_expiry_ = now_ + options_.election_timeout;
    relay_.Expire(now_, ErrTimeout());
  }
  Time next = next_expiry_;
  if (!leads_in_.none()) {
    next = std::min(next, Lead());
  } else if (!leader_.none() && !relay_.empty()) {
    const std::vector<LeaseRelay::Sent> sent = relay_.Take(now_);
    if (!sent.empty()) io_->SendQuestions(leader_, sent);
    next = std::min(next, relay_.next());
  }
  for (const auto& [to, answers] : std::exchange(answers_, {})) io_->SendAnswers(to, answers);
  return next;
}

// --- The leader's part ------------------------------------------------------------------------

// Returns when it must be called at the latest.
LeaseMember::Time LeaseMember::Lead() {
  keeper_.Tick(now_);
  if (now_ >= next_tick_) {
    next_tick_ = now_ + LeaseKeeper::kTick;
    try_again_ = true;
    std::erase_if(waiting_, [this](const Waiting& waiting) {
      if (waiting.question.deadline > now_) return false;
      waiting.question.done(ErrTimeout());
      return true;
    });
  }
  if (loading_ && now_ >= next_load_) LoadSome();
  if (try_again_) ServeWaiting();
  if (!keeper_.term().none() && !io_->IsReadOnly()) Propose();
  if (keeper_.term().none() ? backlog_.is_complete() : wants_quorum_ || keeper_.WantsQuorum(now_)) {
    AskQuorum();
  }
  if (loading_ && now_ >= next_load_) return now_;
  const std::optional<Time> command = keeper_.NextCommand();
  if (!command || !keeper_.HasQuorum(now_) || io_->IsReadOnly()) return next_tick_;
  return std::min(next_tick_, *command);
}

void LeaseMember::Serve(Waiting waiting) {
  waiting.pending = backlog_.Of(waiting.question.id);
  if (!TryToServe(waiting)) waiting_.push_back(std::move(waiting));
}

void LeaseMember::ServeWaiting() {
  try_again_ = false;
  std::erase_if(waiting_, [this](const Waiting& waiting) { return TryToServe(waiting); });
}

bool LeaseMember::TryToServe(const Waiting& waiting) {
  const LeaseQuestion& question = waiting.question;
  // Asked for in time, so that a steady stream of renewals never has to wait for a quorum.
  if (now_ >= quorum_asked_ + options_.election_timeout / 2) wants_quorum_ = true;
  if (keeper_.term().none() || !keeper_.HasQuorum(now_)) return false;
  std::optional<LeaseStanding> standing = keeper_.Find(question.id, now_);
  if (!standing) {
    // A newer leader may have granted it.
    if (quorum_asked_ < waiting.came) {
      wants_quorum_ = true;
      return false;
    }
    if (loading_) {
      const StatusOr<std::optional<store::Lease>> lease = store_->FindLease(question.id);
      if (!lease.ok()) {
        LogError("can't read a lease: {}", lease.status().message());
        question.done(lease.status());
        return true;
      }
      if (*lease) Load(**lease);
      standing = keeper_.Find(question.id, now_);
    }
  }
  // Another member may have applied and acknowledged what is only in the log here.
  if (!backlog_.IsApplied(standing ? waiting.pending.end : waiting.pending.grant)) {
    return question.renew && TryToServeFromLog(question, standing.has_value());
  }
  if (!standing) {
    question.done(LeaseStanding());
    return true;
  }
  if (!question.renew) {
    question.done(*standing);
    return true;
  }
  switch (keeper_.Renew(question.id, now_)) {
    case LeaseKeeper::Renewal::kWait:
      return false;
    case LeaseKeeper::Renewal::kDone:
      ++renewals_;
      question.done(LeaseStanding{standing->ttl_s, standing->ttl_s});
      return true;
    case LeaseKeeper::Renewal::kOver:
    case LeaseKeeper::Renewal::kUnknown:
      question.done(LeaseStanding());
      return true;
  }
  return true;
}

// Most streams' responses are sent in order, so one renewal that waits holds up those of other leases.
bool LeaseMember::TryToServeFromLog(const LeaseQuestion& question, bool exists) {
  using enum store::CommandType;
  // The lease must not run out while its renewal waits for a revocation that then fails.
  if (exists) keeper_.Renew(question.id, now_);
  const LeaseBacklog::Change* const change = backlog_.FindDecisive(question.id, *store_->auth());
  // If the change is applied by now, the users may be newer than it, and its event is on the way.
  if (change == nullptr || store_->applied().position.index >= change->index) return false;
  if (change->type == kLeaseGrant) {
    if (exists) return false;
    ++renewals_;  // its TTL begins only when the grant is applied
    question.done(LeaseStanding{change->ttl_s, change->ttl_s});
    return true;
  }
  if (change->type == kLeaseExpire && !keeper_.Has(question.id, change->granted)) return false;
  question.done(LeaseStanding());
  return true;
}

// An unapplied checkpoint may set or clear the remaining time. Unless it is known to set it, the lease
// gets its full TTL, and its next renewal clears the remaining time.
void LeaseMember::Load(store::Lease lease) {
  if (!backlog_.IsApplied(backlog_.Of(lease.id).checkpoint)) {
    lease.remaining_s =
        backlog_.FindRemainingSeconds(lease.id, lease.granted).value_or(lease.ttl_s);
  }
  keeper_.Load(lease, now_);
}

// What is applied meanwhile comes as an event, after the page that is read here.
void LeaseMember::LoadSome() {
  const StatusOr<std::vector<store::Lease>> leases = store_->Leases(loaded_to_, kLoadSize);
  if (!leases.ok()) {
    // The load must stay unfinished, or the other leases would count as gone and never end.
    LogError("can't read the leases after id {}: {}", loaded_to_.value_or(0),
             leases.status().message());
    next_load_ = now_ + options_.election_timeout;
    return;
  }
  for (const store::Lease& lease : *leases) Load(lease);
  if (leases->size() < kLoadSize) {
    loading_ = false;
    LogDebug("loaded the leases count={}", keeper_.counts().leases);
  } else {
    loaded_to_ = leases->back().id;
  }
}

void LeaseMember::AskQuorum() {
  if (asking_quorum_) return;
  asking_quorum_ = true;
  wants_quorum_ = false;
  // A confirmation that waited for a backlog to be applied would have expired when it arrives.
  const ReadNeeds needs =
      Mutated(Mutation::kRenewalWaitsForApply) ? ReadNeeds::kEverything : ReadNeeds::kNothing;
  io_->AskQuorum(needs, 2 * options_.election_timeout,
                 [this, term = leads_in_, asked = now_](const Status& status) {
                   OnQuorum(term, asked, status);
                 });
}

// That this node was still the leader of the term when the answer came follows from the order of
// events: the raft thread reports a change of the role before it answers reads in another role.
void LeaseMember::OnQuorum(Term term, Time asked, const Status& status) {
  if (term != leads_in_) return;
  asking_quorum_ = false;
  if (!status.ok()) return;  // the next turn asks again
  if (keeper_.term().none()) {
    keeper_.Lead(term, now_);
    inherited_to_ = backlog_.last();
    loading_ = true;
    loaded_to_.reset();
  }
  quorum_asked_ = asked;
  keeper_.OnQuorum(asked);
  try_again_ = true;
}

void LeaseMember::Propose() {
  if (const std::optional<store::LeaseExpiry> expiry = keeper_.TakeExpiry(now_)) {
    ProposeOne(store::CommandType::kLeaseExpire, store::EncodeLeaseExpiry(*expiry),
               [this, size = expiry->leases.size()](LeaseFate fate) {
                 if (fate == LeaseFate::kApplied) expired_ += size;
                 keeper_.OnExpiryEnd(fate, now_, io_->LastExpiryCost());
               });
  }
  if (const std::optional<store::LeaseCheckpoint> checkpoint = keeper_.TakeCheckpoint(now_)) {
    ProposeOne(store::CommandType::kLeaseCheckpoint, store::EncodeLeaseCheckpoint(*checkpoint),
               [this](LeaseFate fate) { keeper_.OnCheckpointEnd(fate, now_); });
  }
}

void LeaseMember::ProposeOne(store::CommandType type, const std::string& body,
                             std::function<void(LeaseFate)> ended) {
  const auto done = [this, term = leads_in_, ended = std::move(ended)](const Status& status) {
    if (term != leads_in_) return;
    LeaseFate fate = LeaseFate::kRefused;
    if (status.ok()) fate = LeaseFate::kApplied;
    if (status.code() == Code::kOutcomeUnknown) fate = LeaseFate::kUnknown;
    ended(fate);
    try_again_ = true;
  };
  io_->Propose(leads_in_, type, body, done);
}

}  // namespace raftkv::server
