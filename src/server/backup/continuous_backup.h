// Runs --backup-to: while this member leads, it ships its log in rounds (backup/shipper.h), and has
// full copies made. Nothing else ever waits for it.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>

#include "backup/place/place.h"
#include "backup/shipper.h"
#include "server/backup/backup_copier.h"
#include "server/backup/backup_progress.h"
#include "server/config/options.h"
#include "server/loop/raft_loop.h"
#include "server/peer/transport.h"
#include "server/upkeep/space_watch.h"
#include "store/kv_store.h"

namespace raftkv::server {

// Thread-safe, except for Start and Stop. Only these and Finish block.
class ContinuousBackup final : private backup::ShipperSource {
 public:
  using Clock = std::chrono::steady_clock;

  struct Parts {
    backup::Place* place = nullptr;
    store::Engine* engine = nullptr;
    const store::KvStore* state = nullptr;
    const raft::LogReader* log = nullptr;
    uint64_t log_bytes = 0;  // at the start
    RaftLoop* raft_loop = nullptr;
    Transport* transport = nullptr;
    const SpaceWatch* space = nullptr;
  };
  // `options` and the parts must outlive this object.
  ContinuousBackup(const ServerOptions& options, const Parts& parts);
  ~ContinuousBackup() override { Stop(); }

  void Start();
  // Backs up the last writes before the node stops, if that takes no longer than `patience`.
  void Finish(std::chrono::milliseconds patience);
  void Stop();

  // Tells the other members of the progress. Call it several times a second, on one thread.
  void TellMembers(Clock::time_point now);
  void OnNote(const peer::v1::BackupNote& note) { progress_.TakeNote(note, Clock::now()); }
  // Returns the first entry that the log must keep for the backup, or none. Call it regularly.
  Index FirstNeeded();

  BackupStats stats() const { return progress_.stats(Clock::now()); }

 private:
  const raft::LogReader& log() const override { return *parts_.log; }
  Index log_first() const override { return parts_.raft_loop->status().first; }
  store::Calendar calendar() const override { return parts_.state->calendar(); }
  ClusterHistory history() const override { return options_.history->Get(); }
  Membership membership() const override { return *parts_.raft_loop->status().membership; }
  uint64_t Random() override;

  void Run(const std::stop_token& stop);
  // Returns the number of the round that was asked for.
  uint64_t AskForRound();
  void Step(bool is_asked, const std::stop_token& stop);
  Status Round(const RaftStatus& raft, const std::stop_token& stop);
  Status AwaitBarrier(const std::stop_token& stop);
  void NoteShipped();
  Status BeginCopy();
  Status MayCopy() const;
  void NoteOutcome(const Status& status, Clock::time_point now);

  const ServerOptions& options_;
  const Parts parts_;
  BackupProgress progress_;
  BackupCopier copier_;
  std::atomic<bool> stopping_{false};

  // Used by the thread alone.
  backup::Shipper shipper_;
  bool is_prepared_ = false;
  Term term_;                  // in which this member leads
  bool is_under_way_ = false;  // the last round of this term has succeeded
  std::string had_copy_in_;    // the last series that was seen to be restorable
  Clock::time_point next_round_;
  Clock::time_point next_early_;
  uint64_t bytes_applied_at_shipping_ = 0;
  uint64_t bytes_counted_ = 0;
  std::string logged_error_;
  Clock::time_point next_log_;

  // Used by TellMembers alone.
  uint64_t told_index_ = 0;
  int64_t told_restorable_ms_ = 0;
  Clock::time_point next_tell_;

  std::mutex mutex_;
  std::condition_variable_any changed_;
  uint64_t rounds_asked_ = 0;
  uint64_t rounds_answered_ = 0;
  std::jthread thread_;
};

}  // namespace raftkv::server
