// Runs a node's lease handling (lease_member.h) on a thread, and connects it with the raft thread
// and the other members.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "common/status.h"
#include "common/types.h"
#include "raft.pb.h"
#include "server/lease/lease_member.h"
#include "server/loop/raft_access.h"
#include "server/loop/turn_thread.h"
#include "store/kv_store.h"

namespace raftkv::server {

// Holds functions that the loop calls on the lease thread. They must not block.
struct LeaseLoopHooks {
  // Returns whether an alarm forbids changes of the data. No lease ends meanwhile.
  std::function<bool()> read_only;
  // Lets the node check whether it still has a leader. Called once in each election timeout.
  std::function<void()> look_for_leader;
  std::function<void(NodeId to, const peer::v1::Frame&)> send;
  std::function<std::chrono::microseconds()> last_expiry_cost;  // as in LeaseIo
};

// Public methods are thread-safe and never block, except Stop, which ends all questions with
// ErrStopped.
class LeaseLoop final : public TurnThread<LeaseStats>, private LeaseIo {
 public:
  using Done = std::function<void(StatusOr<LeaseStanding>)>;

  // Creates the loop and sets the store's lease observer, so call it before anything is applied.
  // All pointers must outlive the loop.
  LeaseLoop(const LeaseMemberOptions& options, store::KvStore* store, RaftAccess* raft,
            LeaseLoopHooks hooks);
  ~LeaseLoop() override { Stop(); }

  Clock::time_point next_step() const override { return std::min(next_work_, next_look_); }

  // Gives a lease its full TTL again, whichever member leads. `done` is called exactly once, on any
  // thread, and must not block. It gets a TTL of 0 if there is no such lease, or a kUnavailable
  // error if no leader has answered in time.
  void Renew(int64_t id, Done done) { Ask(id, /*renew=*/true, std::move(done)); }
  // Asks the leader for a lease's TTL and remaining time. `done` is called as for Renew.
  void Find(int64_t id, Done done) { Ask(id, /*renew=*/false, std::move(done)); }

  // Pass role changes, the backlog and other members' frames to the lease thread. The raft thread calls them, in
  // order.
  void OnRoleChange(const raft::RoleChange& change);
  void OnBacklog(BacklogUpdate update);
  void OnFrame(NodeId from, peer::v1::Frame&& frame);

  // Returns whether the lease thread has been in one turn for an election timeout.
  bool IsBlocked() const { return Clock::now() - options_.election_timeout > turn_began_.load(); }

 private:
  void Ask(int64_t id, bool renew, Done done);

  // TurnThread
  void BeginTurn(Clock::time_point now) override;
  LeaseStats EndTurn(Clock::time_point now) override;
  bool notes_may_wait() const override { return !member_.awaits_backlog(); }
  void OnStopped() override { member_.Stop(); }

  // LeaseIo
  void SendQuestions(NodeId leader, const std::vector<LeaseRelay::Sent>& questions) override;
  void SendAnswers(NodeId to, const std::vector<LeaseAnswer>& answers) override;
  void AskQuorum(ReadNeeds needs, std::chrono::milliseconds timeout,
                 std::function<void(const Status&)> done) override;
  void Propose(Term term, store::CommandType type, const std::string& body,
               std::function<void(const Status&)> done) override;
  std::chrono::microseconds LastExpiryCost() override { return hooks_.last_expiry_cost(); }
  bool IsReadOnly() override { return hooks_.read_only(); }

  const LeaseMemberOptions options_;
  RaftAccess* const raft_;
  const LeaseLoopHooks hooks_;
  std::atomic<Clock::time_point> turn_began_{Clock::time_point::max()};  // max: between turns
  // Only the lease thread uses these three.
  LeaseMember member_;
  Clock::time_point next_work_;
  Clock::time_point next_look_;
};

}  // namespace raftkv::server
