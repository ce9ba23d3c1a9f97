// Keeps one cluster of a migration equal to the other, revision by revision, until the operator moves
// the clients. The copy to raftkv and the way back differ only in how they write.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <syncstream>
#include <vector>

#include "tools/ctl/migrate/change_feed.h"
#include "tools/ctl/migrate/lease_renewer.h"
#include "tools/ctl/migrate/live_comparison.h"
#include "tools/ctl/migrate/migration.h"
#include "tools/ctl/migrate/trial_monitor.h"
#include "tools/ctl/migrate/work_pace.h"
#include "tools/support/stop_on_signal.h"

namespace raftkv::tools::ctl {

// An error with the code kFailedPrecondition means that the copy can't be continued.
class Follower {
 public:
  virtual ~Follower() = default;

  // Returns the last revision that the copy has.
  virtual int64_t copied() const = 0;

 protected:
  Follower(const MigrationOptions& options, Direction direction, std::ostream* out);

  // Writes whole revisions, the first of which follows copied().
  virtual Status Write(std::vector<mvccpb::Event> events) = 0;
  // Replaces a feed that can't deliver the next revision.
  virtual Status RestartFeed() = 0;
  // Changes of leases and users can't be watched, so these are called at intervals, and at the end.
  virtual Status UpdateLeases() = 0;
  virtual Status UpdateAccounts(bool is_last) = 0;
  // Does what may have to wait, before the last check that nothing has changed. The switch may not follow.
  virtual Status PrepareSwitch() = 0;

  // Takes `stop` as the request to switch. A trial does this by itself, once it is ready.
  void AwaitCtrlC(const std::stop_token& stop);

  // Prints `invitation` once the clusters are equal, and follows until Ctrl-C. Returns when they are
  // equal again. The original has then stopped changing, and its leases can't expire while
  // this object lives.
  Status FollowUntilSwitch(StopOnSignal* signals, const std::string& invitation);

  void StartFeed(int64_t revision);
  void StartMonitor();
  // Compares all keys, and copies nothing meanwhile.
  Status CompareAll();
  // Fails unless the copy is at copied(), so nobody else has written to it.
  Status CheckCopy();
  // Updates newest(), the revision of the side that clients write to. Fails if it has gone back.
  Status CheckOriginal();
  int64_t newest() const { return newest_; }
  Status PrintPositionIfDue();

  const MigrationOptions& options_;
  std::osyncstream out_;
  Side source_;
  Side target_;
  LiveComparison comparison_;

 private:
  using Time = std::chrono::steady_clock::time_point;

  static bool IsDue(Time* next, std::chrono::milliseconds period);
  Status RunPaced(WorkPace* pace, const std::function<Status()>& work) const;
  LiveComparison::Reader ReaderOf(const Side& side, ClusterFacts TrialFacts::* cluster);
  void WarnOfRetry(const Status& failure);
  Status Step(std::chrono::milliseconds patience);
  Status CopySome(std::chrono::milliseconds patience);
  Status CopyChanges(std::chrono::milliseconds patience);
  Status CopyCompaction();
  Status CompareSome();
  Status UnlessTemporary(const Status& status);
  Status Verify();
  Status CheckMaySwitch(int64_t revision);
  Status Settle();

  const Direction direction_;
  std::ostream* const shared_out_;
  Side* const original_;  // the side that clients write to
  Side* const copy_;
  std::optional<ChangeFeed> feed_;
  std::optional<LeaseRenewer> held_leases_;
  std::optional<TrialMonitor> monitor_;
  int64_t newest_ = 0;
  int64_t compacted_ = 1;  // the copy is compacted at least up to here
  int64_t printed_ = 0;
  int idle_waits_ = 0;  // for changes that the original is known to have
  WorkPace leases_pace_{std::chrono::seconds(1)};
  WorkPace accounts_pace_{std::chrono::seconds(5)};
  Time last_retry_;
  Time next_check_;
  Time next_partial_compaction_;
  Time next_changed_keys_;
  Time next_page_;
  Time next_position_;
  Time next_warning_;
  std::string last_warning_;
  std::stop_token ctrl_c_;
  bool has_failed_since_ctrl_c_ = false;
  std::optional<std::stop_callback<std::function<void()>>> on_ctrl_c_;
};

}  // namespace raftkv::tools::ctl
