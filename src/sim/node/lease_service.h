// Runs a simulated node's part in leases. Replaces the thread and the mailbox of LeaseLoop.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "common/rng.h"
#include "server/lease/lease_member.h"
#include "server/replica/replica.h"
#include "store/kv_store.h"

namespace raftkv::sim {

// Carries the questions and answers about leases from one member to another.
struct LeaseFrame {
  std::vector<server::LeaseRelay::Sent> questions;
  std::vector<server::LeaseAnswer> answers;
};

class LeaseService final : private server::LeaseIo {
 public:
  using Time = server::LeaseMember::Time;

  // Creates the service. All pointers must outlive it. Nothing has been applied to `store` yet.
  LeaseService(const server::LeaseMemberOptions& options, store::KvStore* store,
               server::Replica* replica, uint64_t seed);

  // Asks the leader about a lease, or renews it. `done` gets the answer.
  void Ask(int64_t id, bool renew, Time now,
           std::function<void(StatusOr<server::LeaseStanding>)> done);
  void OnRole(Term leads_in, NodeId leader);
  void OnBacklog(server::BacklogUpdate update);
  void OnFrame(NodeId from, LeaseFrame frame);

  bool HasWork() const { return !inbox_.empty(); }
  // Does the work of the lease thread. Inputs to the replica may follow from it.
  void Work(Time now);
  // Returns when Work must be called at the latest.
  Time NextDeadline() const { return next_; }
  std::vector<std::pair<NodeId, LeaseFrame>> TakeOutput() { return std::exchange(output_, {}); }

 private:
  // server::LeaseIo
  void SendQuestions(NodeId leader,
                     const std::vector<server::LeaseRelay::Sent>& questions) override {
    output_.push_back({leader, {questions, {}}});
  }
  void SendAnswers(NodeId to, const std::vector<server::LeaseAnswer>& answers) override {
    output_.push_back({to, {{}, answers}});
  }
  void AskQuorum(server::ReadNeeds needs, std::chrono::milliseconds timeout,
                 std::function<void(const Status&)> done) override;
  void Propose(Term term, store::CommandType type, const std::string& body,
               std::function<void(const Status&)> done) override;
  // Returns the same cost for every expiry.
  std::chrono::microseconds LastExpiryCost() override;
  bool IsReadOnly() override { return false; }

  void ProposeLateExpiry(Term term);

  const server::LeaseMemberOptions options_;
  server::Replica* const replica_;
  Rng rng_;
  std::deque<std::function<void()>> inbox_;
  std::vector<std::pair<NodeId, LeaseFrame>> output_;
  Time now_{};
  Time next_{};
  Term leads_in_;
  Term ended_term_;  // in which this node has led, until ProposeLateExpiry
  server::LeaseMember member_;
};

}  // namespace raftkv::sim
