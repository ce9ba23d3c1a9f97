// Keeps a member's timeline in memory, and a copy in its data directory.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "common/events/events.h"
#include "common/status.h"
#include "common/worker_pool.h"

namespace raftkv::server {

// Is the process's sink for as long as it lives. Thread-safe. Only Open and Close wait for the disk,
// because the timeline is needed most when the disk is sick.
class EventJournal final : public EventSink {
 public:
  // Each kind has its own share, so that a flapping link can't push out last month's repair.
  static constexpr size_t kEventsOfAKindMax = 500;
  static constexpr size_t kTextBytesMax = 400;

  EventJournal() { SetEventSink(this); }
  ~EventJournal() override { RemoveEventSink(this); }

  // Loads the events of earlier runs, and saves all from now on. The directory must be locked.
  void Open(const std::string& data_dir);
  // Records a clean stop, and writes nothing afterwards.
  void Close();

  // Later events name this member instead of its id.
  void NameMember(uint64_t id, const std::string& name);
  void Add(TimelineEvent event) override;
  std::vector<TimelineEvent> Since(int64_t time_ms) const;
  // Tries again if the last write has failed.
  void RetrySaving();

 private:
  // These two need the mutex.
  void Keep(TimelineEvent event);
  void SaveSoon();
  void Save();
  Status Write(const std::string& lines, bool replaces) const;

  mutable std::mutex mutex_;
  std::deque<TimelineEvent> events_;
  std::map<std::string, size_t> counts_;      // by kind
  std::map<std::string, std::string> names_;  // by id, as logs write it
  std::string data_dir_;
  bool is_open_ = false;
  bool is_saving_ = false;
  bool must_rewrite_ = false;
  std::string unsaved_;       // lines to append
  size_t dropped_lines_ = 0;  // that the file still has
  // Its thread stays, so that Raft's never has to start one.
  WorkerPool writer_{1, "events", std::chrono::years(100)};
};

}  // namespace raftkv::server
