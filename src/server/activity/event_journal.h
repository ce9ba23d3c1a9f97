// Keeps a member's timeline, plots and slow requests in memory, and a copy in its data directory.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "common/events/events.h"
#include "common/worker_pool.h"
#include "server/activity/journal_file.h"
#include "server/activity/trend_history.h"

namespace raftkv::server {

// Is the process's sink for as long as it lives. Thread-safe. Only Open and Close wait for the disk,
// because the timeline is needed most when the disk is sick.
class EventJournal final : public EventSink {
 public:
  // Each kind has its own share, so that a flapping link can't push out last month's repair.
  static constexpr size_t kEventsOfAKindMax = 500;
  static constexpr size_t kTextBytesMax = 400;

  EventJournal();
  ~EventJournal() override { RemoveEventSink(this); }

  // Loads the events of earlier runs, and saves all from now on. The directory must be locked.
  void Open(const std::string& data_dir);
  // Records a clean stop, and writes nothing afterwards.
  void Close();

  // Later events name this member instead of its id.
  void NameMember(uint64_t id, const std::string& name);
  void Add(TimelineEvent event) override;
  std::vector<TimelineEvent> Since(int64_t time_ms) const { return timeline_.Since(time_ms); }
  // Tries again if the last write has failed.
  void RetrySaving();

  TrendHistory& trends() { return trends_; }
  void AddSlowRequest(raftkvpb::SlowRequest request);
  std::vector<raftkvpb::SlowRequest> SlowRequests() const;
  // Returns whether Open has read a file of slow requests, even an empty one.
  bool knows_earlier_requests() const { return knows_earlier_requests_; }

 private:
  // Tells the timeline what the file has lost. Returns whether it could be read.
  bool OpenBesideTimeline(const std::string& data_dir, JournalFile* file);

  std::mutex names_mutex_;
  std::map<std::string, std::string> names_;  // by id, as logs write it
  // Three files, so that a flood of slow requests does not have the others rewritten.
  JournalFile timeline_;
  JournalFile plots_;
  JournalFile slow_;
  TrendHistory trends_{&plots_};
  std::atomic<bool> knows_earlier_requests_{false};
  // Its thread stays, so that Raft's never has to start one.
  WorkerPool writer_{1, "events", std::chrono::years(100)};
};

}  // namespace raftkv::server
