// Watches a running member for bad days: for damage of its data, for requests of `raftkvctl
// recover`, and for nodes of other histories.
//
// Healing and recovering change who the member is, so only a start does them. This class prepares
// that, and says when the process must start again. It gathers facts when they are due, and carries out what
// decide_running.h and decide_doubt.h decide. It has no threads and no clock, so the simulator runs it too.
#pragma once

#include <atomic>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "start/decide_running.h"
#include "start/rollback_guard.h"
#include "start/starter.h"

namespace raftkv::start {

class Supervisor {
 public:
  // The arguments must outlive this object. Before the member takes calls, give it `started.doubts`.
  Supervisor(const Started& started, RunningMember* member, Surroundings* world);

  // Returns the reason if the process must start again. One thread calls this and OnCleanStop.
  std::optional<std::string> Step();
  void OnCleanStop();
  // Returns how long that thread waits before the next step. On a bad day, clients wait for it.
  int64_t pause_ms() const { return is_in_a_hurry_ ? 100 : 500; }

  // The rest is thread-safe, and only OnRemoved waits for the disk.

  RollbackGuard& rollbacks() { return rollbacks_; }
  const RollbackGuard& rollbacks() const { return rollbacks_; }

  // Marks the directory of a removed member, so that it does not run under its id again.
  void OnRemoved(const std::string& reason) const;
  // Reports that this member has refused a call for its history, or that another node has refused
  // one of this member's.
  void OnRefusal() { must_look_ = true; }
  // Answers Surroundings::Ask.
  Peer Answer(const std::optional<Standing>& asker, const std::string& request_at);
  // Returns why the member serves no clients, if it has a reason of that kind.
  Wait wait() const;
  std::vector<Notice> Notices() const;

  // Returns the nodes of other histories that were seen in the last seconds.
  std::vector<Standing> ForeignNodes() const;
  // Returns them including those that have stopped since.
  std::vector<Standing> ForeignNodesEverSeen() const;

 private:
  struct Sighting {
    Standing standing;
    int64_t at_ms = 0;
  };

  Standing StandingAt(const MemberView& view) const;
  Urls UrlsToAsk(const MemberView& view) const;
  Urls UrlsOfSuccessor(const MemberView& view) const;
  Questions AskEverybody(const MemberView& view) const;
  void See(const Standing& own, const Standing& other);
  bool SaveNote();
  void CompareClocks(const MemberView& view);
  void NoteOffsetOfStamps();
  void NoteLastWrite(const MemberView& view, int64_t worked_ms);
  void NoteWork(const MemberView& view);
  void NoteDamage(const MemberView& view);
  void NoteContradiction(const MemberView& view);
  void HealIfDue(const MemberView& view);
  std::optional<std::string> LookForOriginal(const MemberView& view);
  std::optional<std::string> LookAtOtherHistories(const MemberView& view);
  std::optional<std::string> Leave(const Departure& departure);
  void WithholdIfDue();
  void SetDoubts(Doubts doubts);

  // These are in supervisor_requests.cc.
  std::optional<std::string> ServeRequests(const MemberView& view);
  StatusOr<std::string> Handle(const MemberView& view, const RecoverRequest& request,
                               std::optional<std::string>* restart);
  Urls UrlsToSurvey(const MemberView& view) const;
  RecoverResponse MakeSurvey(const MemberView& view, const RecoverRequest& wish);

  const Started& started_;
  const Flags& flags_;
  const datadir::Recovered& recovered_;
  RunningMember* const member_;
  Surroundings* const world_;
  datadir::StartRecordFile& record_;
  Desk& desk_;
  const int64_t started_ms_;
  const NodeId fresh_id_;
  RollbackGuard rollbacks_;

  MemberNote note_;
  Doubts doubts_;
  Wait withheld_ = doubts_.wait();
  Wait logged_wait_ = Wait::kNone;
  bool is_in_a_hurry_ = false;
  bool has_asked_successor_ = false;
  bool has_noted_damage_ = false;
  bool has_noted_soundness_ = false;
  bool has_noted_conflict_ = false;
  bool has_noted_contradiction_ = recovered_.is_contradicted;
  uint64_t contradictions_ = 0;
  bool has_logged_heal_wait_ = false;
  std::optional<int64_t> first_leader_ms_;
  std::optional<Index> lagging_at_;
  std::optional<uint64_t> caught_up_stamp_ms_;
  int64_t next_barrier_ms_ = 0;
  std::set<NodeId> compared_with_;
  int64_t next_comparison_ms_ = 0;
  int64_t next_work_note_ms_ = 0;
  int64_t next_heal_ms_ = 0;
  int64_t next_original_look_ms_ = 0;
  int64_t next_look_ms_ = 0;
  int64_t next_complaint_ms_ = 0;

  std::atomic<bool> must_look_;
  mutable std::mutex mutex_;
  Standing own_;                             // what is not in the view
  std::map<std::string, Sighting> foreign_;  // by first peer URL
  std::optional<Sighting> going_alone_;
};

}  // namespace raftkv::start
