// Carries out `raftkvctl site take-over` in a running member. It has no threads and no clock.
//
// A takeover is a recovery at the member of the site that has the newest log. The command may be given to
// any member there, which then nominates that one. The nominee calls back before it acts, so only a
// request in a member's data directory can start a takeover.
#pragma once

#include <atomic>
#include <optional>
#include <span>
#include <string>

#include "start/running_member.h"
#include "start/surroundings.h"

namespace raftkv::start {

struct TakeoverPlan {
  Standing nominee;
  Urls silent;              // members of the site that don't respond
  std::string description;  // in lines of text: who takes over, and what may be lost
};

// Chooses the same nominee whichever member of the site asks, so that two operators can't make two
// clusters. Fails as CheckMayGoOnAlone does, and for a member without a site.
StatusOr<TakeoverPlan> PlanTakeover(const Standing& own, const Membership& members,
                                    std::span<const Peer> peers, bool has_backup);

// Fails if `now` would do more than the operator has confirmed by `shown`.
Status CheckIsAsShown(const TakeoverPlan& shown, const TakeoverPlan& now);

class Takeover {
 public:
  // The arguments must outlive this object. A request from before this start is dropped, because nobody
  // waits for it any more.
  Takeover(const Flags& flags, RunningMember* member, Surroundings* world, rocksdb::Env* env);

  // Returns whether Step has something to do. One thread calls this and Step.
  bool is_due() const;
  // Returns true if the process must start again, to take over. `everybody` asks all other members, and
  // has this member's standing.
  bool Step(const MemberView& view, Questions everybody);

  // Takes note of a member that asks for this one's standing. Returns the nominee to tell it of, or none.
  // Thread-safe.
  NodeId OnAsked(const Standing& own, const Standing& asker);

 private:
  struct Nomination {
    Standing nominee;
    int64_t made_ms = 0;
  };

  StatusOr<TakeoverPlan> MakePlan(const MemberView& view, Questions everybody);
  StatusOr<TakeoverPlan> RenewPlan(const MemberView& view, Questions everybody);
  bool ConfirmNomination(const MemberView& view, Standing own, NodeId nominator);
  void FollowNominee(const MemberView& view, Standing own, const Nomination& nomination);
  bool RequestRecovery();
  void Respond(const StatusOr<std::string>& response);

  const Flags& flags_;
  RunningMember* const member_;
  Surroundings* const world_;
  rocksdb::Env* const env_;

  std::optional<TakeoverPlan> plan_;
  int64_t planned_ms_ = 0;
  std::optional<Nomination> nomination_;
  std::atomic<uint64_t> unclaimed_nominee_{0};  // is cleared when that member calls back
  std::atomic<uint64_t> nominated_by_{0};
  // The last other member that has said that it is taking over, and when it did so.
  std::atomic<uint64_t> rival_{0};
  std::atomic<int64_t> rival_heard_ms_{0};
};

}  // namespace raftkv::start
