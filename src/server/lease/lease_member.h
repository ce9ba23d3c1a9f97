// Handles leases on one member. The leader keeps the deadlines (lease_keeper.h); other members
// forward their clients' questions to the leader (lease_relay.h).
//
// Uses no threads, network or clock. It acts on its surroundings through LeaseIo, and the caller
// sets the time. raftkvd runs it on the lease thread (server/loop/lease_loop.h), and the simulator
// runs the same code.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/status.h"
#include "common/types.h"
#include "server/lease/lease_backlog.h"
#include "server/lease/lease_keeper.h"
#include "server/lease/lease_relay.h"
#include "server/replica/replica.h"
#include "store/kv_store.h"
#include "store/records/command.h"

namespace raftkv::server {

struct LeaseMemberOptions {
  std::chrono::milliseconds election_timeout{1000};
  std::chrono::milliseconds request_timeout{7000};
};

// Holds the leader's answer to a question from another member.
struct LeaseAnswer {
  uint64_t number = 0;  // of the question
  bool not_leader = false;
  LeaseStanding standing;
};

// Gives a LeaseMember access to its node. Calls must not block. Callbacks are called later, on the
// thread that delivers the member's other inputs.
class LeaseIo {
 public:
  virtual ~LeaseIo() = default;
  virtual void SendQuestions(NodeId leader, const std::vector<LeaseRelay::Sent>& questions) = 0;
  virtual void SendAnswers(NodeId to, const std::vector<LeaseAnswer>& answers) = 0;
  // Asks a quorum whether this node still leads. The first two arguments are as for a read barrier.
  virtual void AskQuorum(ReadNeeds needs, std::chrono::milliseconds timeout,
                         std::function<void(const Status&)> done) = 0;
  // Writes a command to the log, if this node still leads in `term`.
  virtual void Propose(Term term, store::CommandType type, const std::string& body,
                       std::function<void(const Status&)> done) = 0;
  // Returns whether Propose must answer when the command is committed, and not when it is applied.
  // Renewals wait for checkpoints.
  static bool EndsAtCommit(store::CommandType type) {
    return type == store::CommandType::kLeaseCheckpoint;
  }
  // Returns how long the apply thread worked on the last command that ended leases.
  virtual std::chrono::microseconds LastExpiryCost() = 0;
  // Returns whether an alarm forbids changes of the data. No lease ends meanwhile.
  virtual bool IsReadOnly() = 0;
};

struct LeaseStats {
  uint64_t leases = 0;    // whose deadlines this node keeps; 0 unless it leads
  uint64_t overdue = 0;   // leases that are past their deadline
  uint64_t renewals = 0;  // since the start, as leader
  uint64_t expired = 0;   // since the start, as leader
};

// Answers or forwards questions about leases, and ends expired leases. Not thread-safe.
class LeaseMember {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // Creates a member whose questions to the leader are numbered from `first_number` on (see
  // LeaseRelay). `store` and `io` must outlive it.
  LeaseMember(const LeaseMemberOptions& options, uint64_t first_number, store::KvStore* store,
              LeaseIo* io);

  // Sets the time for the inputs that follow.
  void SetTime(Time now) { now_ = now; }

  // Answers a client's question. The answer has a TTL of 0 if there is no such lease. It is a
  // kUnavailable error if no leader has answered in time.
  void Ask(LeaseQuestion question);
  // Reports a change of the leader or of this node's role. Pass every change, in order. `leads_in`
  // is none unless this node leads.
  void OnRole(Term leads_in, NodeId leader);
  void OnEvents(const std::vector<store::LeaseEvent>& events);
  // Reports what is in the log and not yet applied. Pass every update, in order, and after the
  // events of the entries that it calls applied.
  void OnBacklog(const BacklogUpdate& update);
  // Returns whether a question, the pause during a replay, or a new leader may be waiting for an update.
  // Otherwise an update can be passed as late as just before the next input or the next Work.
  bool awaits_backlog() const {
    return !waiting_.empty() || backlog_.is_replaying() || !backlog_.is_complete();
  }
  // Handles a question from another member. OnAnswer handles the leader's answer.
  void OnQuestion(NodeId from, const LeaseRelay::Sent& question);
  void OnAnswer(const LeaseAnswer& answer);

  // Carries out what follows from the inputs since the last call. Returns when it must be called at
  // the latest.
  Time Work();
  // Ends all questions with ErrStopped.
  void Stop();

  LeaseStats stats() const;

 private:
  // Holds a question to this node as the leader, from a client or from another member.
  struct Waiting {
    LeaseQuestion question;
    NodeId from;  // none: a client of this node
    Time came;
    LeaseBacklog::Pending pending = {};  // when the question came
  };

  // These functions do the leader's work.
  Time Lead();
  void Serve(Waiting waiting);
  bool TryToServe(const Waiting& waiting);
  void ServeWaiting();
  bool TryToServeFromLog(const LeaseQuestion& question, bool exists);
  void Load(store::Lease lease);
  void LoadSome();
  void AskQuorum();
  void OnQuorum(Term term, Time asked, const Status& status);
  void Propose();
  void ProposeOne(store::CommandType type, const std::string& body,
                  std::function<void(LeaseFate)> ended);

  const LeaseMemberOptions options_;
  store::KvStore* const store_;
  LeaseIo* const io_;
  Time now_{};

  Term leads_in_;  // none: this node does not lead
  NodeId leader_;
  LeaseKeeper keeper_;
  LeaseRelay relay_;
  LeaseBacklog backlog_;
  Index inherited_to_;  // a former leader may have renewed the leases granted up to here
  std::vector<Waiting> waiting_;
  // The sender and number of each question from another member that has no answer yet.
  std::set<std::pair<NodeId, uint64_t>> unanswered_;
  bool try_again_ = false;  // something has happened that waiting_ may have waited for
  bool loading_ = false;
  std::optional<int64_t> loaded_to_;
  Time next_load_{};  // after a read error, loading waits until then
  bool wants_quorum_ = false;
  bool asking_quorum_ = false;
  Time quorum_asked_{};  // when the last quorum check that succeeded began
  Time next_tick_{};
  Time next_expiry_{};  // when to look for questions whose time is up
  std::map<NodeId, std::vector<LeaseAnswer>> answers_;  // to send at the end of the turn
  uint64_t renewals_ = 0;
  uint64_t expired_ = 0;
};

}  // namespace raftkv::server
