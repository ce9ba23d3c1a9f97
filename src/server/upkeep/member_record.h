// Publishes a member's record through the log: its name, client URLs and feature level, the id of the
// cluster history, and notes for the calendar. It also acts on the other members' records.
//
// With --hold-upgrades, a member publishes the level that the cluster already has, and not that of its
// version. Everything that waits for older members then waits for the operator too.
#pragma once

#include <atomic>
#include <string>
#include <vector>

#include "common/machine/mutex.h"
#include "server/upkeep/level_rise.h"
#include "server/view/executor.h"
#include "server/view/local_member.h"

namespace raftkv::server {

// All functions are thread-safe and don't block.
class MemberRecord {
 public:
  // All arguments must outlive this object.
  MemberRecord(const ServerOptions& options, LocalMember* member, Executor* executor,
               std::string backup_policy)
      : options_(options),
        backup_policy_(std::move(backup_policy)),
        identity_(member->identity()),
        member_(member),
        executor_(executor),
        store_(member->state()) {}

  // Gives the common level to the member, which refuses the commands of higher levels.
  void UpdateFeatureLevel();
  // Returns whether this member has published a lower level than its version has.
  bool holds_upgrade() const { return holds_upgrade_; }
  // Begins to tell all members that they may publish this version's level. Returns kFailedPrecondition if
  // one of them runs an older version. The applied state must be up to date.
  Status Finalize();

  // Publishes the record, unless that was done before. Call it after each leader change; it tries until
  // it succeeds or the node stops.
  void PublishAttributes();
  // Does the same without a read barrier, because none passes after a rollback until the new history is
  // published. The caller must know that the applied state is recent enough.
  void PublishAsCaughtUp();
  // Publishes it again if the members' roles have changed, because the continuous backup takes entries only
  // up to the last command. One thread calls it regularly, while this member leads in `term`.
  void PublishAfterNewRoles(const Membership& members, Term term);
  // Publishes it again with `note`, if this member still leads in `term`.
  void PublishClock(const store::ClockNote& note, Term term, LocalMember::Done done);

  // Gives an id to a history that has none. Call it regularly while this member leads in `term` and has
  // applied the entries of all earlier terms, on the thread that calls PublishClock.
  void NameHistory(Term term);
  // Adopts the id that a leader has given to the history, or the history that it has begun after a
  // rollback. Call it after members have published.
  void LearnHistory();

 private:
  uint32_t LevelInUse(const Membership* membership) const;
  Membership AppliedMembership() const;
  etcdserverpb::Member OwnAttributes() const;
  void SetLevels(const std::vector<etcdserverpb::Member>& published,
                 etcdserverpb::Member* self) const;
  bool IsStored(const etcdserverpb::Member& attributes) const;
  void PublishUnlessStored();
  void PublishAgainUnlessStopped(const Status& status);

  const ServerOptions& options_;
  const std::string backup_policy_;
  const MemberIdentity& identity_;
  LocalMember* const member_;
  Executor* const executor_;
  const store::KvStore* const store_;
  Mutex level_mutex_;  // so that an older level never overwrites a newer one
  LevelRise level_rise_ RAFTKV_GUARDED_BY(level_mutex_);
  std::atomic<bool> catching_up_{false};
  std::atomic<bool> publishing_{false};
  std::atomic<bool> must_publish_{false};  // even if the record is unchanged
  Membership roles_;                       // what PublishAfterNewRoles has seen last
  Term roles_term_;
  std::atomic<bool> holds_upgrade_{false};
  std::atomic<bool> has_finalized_{false};  // since this process began
  // The history with the id that this member has proposed in `naming_term_`.
  std::string proposed_history_;
  Term naming_term_;
  std::atomic<bool> naming_{false};
};

}  // namespace raftkv::server
