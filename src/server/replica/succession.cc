#include "server/replica/succession.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "common/log.h"

namespace raftkv::server {
namespace {

// By default, the voters' turns are 20 ms apart, and a question is repeated after 10 ms. The first
// one is often in vain: the link is still being opened, or the voter does not know of the death yet.
constexpr int kTurnsPerTick = 5;
constexpr int kQuestionsPerTick = 10;

}  // namespace

bool Succession::OnStreamEnded(NodeId peer) {
  if (core_->role() != raft::Role::kFollower || peer != core_->leader()) return false;
  state_ = State::kDoubting;
  leader_ = peer;
  term_ = core_->term();
  due_ = Time();
  return true;
}

bool Succession::Doubts(NodeId peer) const {
  return state_ == State::kDoubting && peer == leader_ && core_->leader() == leader_ &&
         core_->term() == term_;
}

void Succession::OnPeerGone(NodeId peer) {
  if (!Doubts(peer)) return;
  LogInfo("the leader is gone: electing another at once leader={:x}", peer.value());
  core_->ForgetLeader();
  gone_term_ = term_;
  state_ = State::kElecting;
  backed_ = NodeId();
  due_ = Time();
  has_just_begun_ = awaits_successor_ = true;
}

// A leader that is cut off just after it has handed over goes on renewing leases.
void Succession::FollowHandOver(const raft::Message& message) {
  if (std::holds_alternative<raft::TimeoutNow>(message.body) && message.term >= core_->term()) {
    predecessor_ = message.from;
    predecessor_term_ = message.term;
  } else if (message.from == predecessor_ && message.term > predecessor_term_) {
    // A pre-vote names a term that its sender has not reached.
    const auto* vote = std::get_if<raft::VoteResponse>(&message.body);
    const auto* request = std::get_if<raft::VoteRequest>(&message.body);
    if ((vote == nullptr || !vote->pre_vote) && request == nullptr) predecessor_ = NodeId();
  }
}

bool Succession::Admit(const raft::Message& message) {
  FollowHandOver(message);
  if (Doubts(message.from) && message.term == term_) {
    const auto* read = std::get_if<raft::ReadIndexResponse>(&message.body);
    if (read != nullptr && read->index.none()) {
      OnPeerGone(message.from);  // it was started again before anybody found its port closed
    } else {
      state_ = State::kIdle;
    }
  }
  const auto* request = std::get_if<raft::VoteRequest>(&message.body);
  if (state_ != State::kElecting || request == nullptr || !request->pre_vote ||
      core_->term() != term_ || !core_->leader().none()) {
    return true;
  }
  return Backs(message.from, *request);
}

bool Succession::Backs(NodeId candidate, const raft::VoteRequest& request) {
  const LogPosition last = core_->log().last_position();
  // Another candidate would not know that it may overlap the former leader.
  if (!request.leader_is_gone || raft::IsBehind(request.last, last)) return false;
  if (!backed_.none() && backed_ != candidate) return false;
  if (core_->role() == raft::Role::kPreCandidate) {
    if (request.last == last && core_->id() < candidate) return false;
    core_->ForgetLeader();
  }
  backed_ = candidate;
  has_just_backed_ = true;
  return true;
}

// A leader that has won early may hand over at once, to a member that took no part in that election.
void Succession::FollowLeaders(Time now) {
  if (core_->leader().none() || std::exchange(last_led_term_, core_->term()) == core_->term())
    return;
  if (core_->leader() == core_->id()) {
    overlap_until_ = std::max(overlap_until_, other_leader_settled_at_);
    predecessor_until_ = now + election_timeout_;
  } else {
    other_leader_settled_at_ = now + election_timeout_;
  }
}

void Succession::Work(Time now) {
  FollowLeaders(now);
  if (awaits_successor_ && !core_->leader().none()) {
    awaits_successor_ = false;
    if (core_->term() > term_) overlap_until_ = now + election_timeout_;
  }
  if (state_ == State::kElecting) {
    Elect(now);
  } else if (!Doubts(leader_)) {
    state_ = State::kIdle;
  } else if (now >= due_) {
    // A live leader of any version answers this with a heartbeat, and a restarted one refuses it.
    (void)core_->ReadIndex();
    due_ = now + tick_ / kQuestionsPerTick;
  }
}

void Succession::Elect(Time now) {
  if (std::exchange(has_just_begun_, false)) {
    due_ = now + CountVotersAhead() * tick_ / kTurnsPerTick;
    // By then, voters that have not noticed the death miss the leader too.
    give_up_at_ = now + election_timeout_ + tick_;
  }
  if (std::exchange(has_just_backed_, false)) due_ = now + tick_ / 2;
  if (core_->term() != term_ || !core_->leader().none()) {
    state_ = State::kIdle;
  } else if (now >= give_up_at_) {
    state_ = State::kIdle;
    awaits_successor_ = false;
  } else if (now >= due_) {
    backed_ = NodeId();
    core_->Campaign(/*leader_is_gone=*/true);
    due_ = now + tick_ / kQuestionsPerTick;
  }
}

int Succession::CountVotersAhead() const {
  return static_cast<int>(std::ranges::count_if(core_->membership().voters, [this](NodeId voter) {
    return voter != leader_ && voter < core_->id();
  }));
}

}  // namespace raftkv::server
