#include "server/loop/lease_loop.h"

#include <utility>

#include "common/etcd_errors.h"
#include "common/random_id.h"
#include "store/records/command.h"

namespace raftkv::server {

LeaseLoop::LeaseLoop(const LeaseMemberOptions& options, store::KvStore* store, RaftAccess* raft,
                     LeaseLoopHooks hooks)
    : TurnThread("lease"),
      options_(options),
      raft_(raft),
      hooks_(std::move(hooks)),
      member_(options, RandomId(), store, this) {
  store->SetLeaseObserver([this](std::vector<store::LeaseEvent> events) {
    Post([this, events = std::move(events)] { member_.OnEvents(events); });
  });
}

// --- Any thread -------------------------------------------------------------------------------

void LeaseLoop::Ask(int64_t id, bool renew, Done done) {
  const Clock::time_point deadline = Clock::now() + options_.request_timeout;
  const bool posted =
      Post([this, question = LeaseQuestion{id, renew, done, deadline}] { member_.Ask(question); });
  if (!posted) done(ErrStopped());
}

void LeaseLoop::OnRoleChange(const raft::RoleChange& change) {
  const Term leads_in = change.role == raft::Role::kLeader ? change.term : Term();
  Post([this, leads_in, leader = change.leader] { member_.OnRole(leads_in, leader); });
}

void LeaseLoop::OnBacklog(BacklogUpdate update) {
  // A lease command or a setting brings up to three updates, and waking the thread costs more than they do.
  PostNote([this, update = std::move(update)] { member_.OnBacklog(update); });
}

void LeaseLoop::OnFrame(NodeId from, peer::v1::Frame&& frame) {
  Post([this, from, frame = std::move(frame)] {
    for (const auto& question : frame.lease_questions().questions()) {
      member_.OnQuestion(from, {question.number(), question.id(), question.renew()});
    }
    for (const auto& answer : frame.lease_answers().answers()) {
      member_.OnAnswer({answer.number(), answer.not_leader(), {answer.ttl_s(), answer.rest_s()}});
    }
  });
}

// --- The lease thread -------------------------------------------------------------------------

void LeaseLoop::BeginTurn(Clock::time_point now) {
  turn_began_ = now;
  member_.SetTime(now);
}

LeaseStats LeaseLoop::EndTurn(Clock::time_point now) {
  if (now >= next_look_) {
    next_look_ = now + options_.election_timeout;
    hooks_.look_for_leader();
  }
  next_work_ = member_.Work();
  turn_began_ = Clock::time_point::max();
  return member_.stats();
}

void LeaseLoop::SendQuestions(NodeId leader, const std::vector<LeaseRelay::Sent>& questions) {
  peer::v1::Frame frame;
  for (const LeaseRelay::Sent& one : questions) {
    auto* question = frame.mutable_lease_questions()->add_questions();
    question->set_number(one.number);
    question->set_id(one.id);
    question->set_renew(one.renew);
  }
  hooks_.send(leader, frame);
}

void LeaseLoop::SendAnswers(NodeId to, const std::vector<LeaseAnswer>& answers) {
  peer::v1::Frame frame;
  for (const LeaseAnswer& one : answers) {
    auto* answer = frame.mutable_lease_answers()->add_answers();
    answer->set_number(one.number);
    answer->set_not_leader(one.not_leader);
    if (one.not_leader) continue;
    answer->set_ttl_s(one.standing.ttl_s);
    answer->set_rest_s(one.standing.rest_s);
  }
  hooks_.send(to, frame);
}

void LeaseLoop::AskQuorum(ReadNeeds needs, std::chrono::milliseconds timeout,
                          std::function<void(const Status&)> done) {
  raft_->ReadBarrier([this, done = std::move(done)](
                         const Status& status) { Post([done, status] { done(status); }); },
                     timeout, {Claim::kOwn}, needs);
}

void LeaseLoop::Propose(Term term, store::CommandType type, const std::string& body,
                        std::function<void(const Status&)> done) {
  raft_->Write(
      store::EncodeCommand(type, RandomId(), {}, body),
      [this, done = std::move(done)](const store::ApplyResult& result) {
        Post([done, status = result.status] { done(status); });
      },
      {Claim::kOwn}, term, EndsAtCommit(type));
}

}  // namespace raftkv::server
