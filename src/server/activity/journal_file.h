// Keeps the newest events of each kind in memory, and a copy in one file of the data directory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "common/events/event_file.h"
#include "common/machine/mutex.h"
#include "common/status.h"
#include "common/worker_pool.h"

namespace raftkv::server {

// Thread-safe. No function waits for the disk: only the writer's thread does.
class JournalFile {
 public:
  struct Limits {
    size_t events_of_a_kind = 0;
    size_t dropped_lines =
        0;  // the file is rewritten once it has this many that memory has dropped
  };

  // `writer` has one thread, and must stop before this object is destroyed.
  JournalFile(const char* name, const Limits& limits, WorkerPool* writer)
      : name_(name), limits_(limits), writer_(writer) {}

  // Puts `stored`, and then `notes`, before the events added so far. Saves all from now on.
  void Open(const std::string& data_dir, StoredEvents stored,
            std::vector<TimelineEvent> notes = {});
  // Gives the writer no further work.
  void Close();

  void Add(TimelineEvent event);
  std::vector<TimelineEvent> Since(int64_t time_ms) const;
  // Tries again if the last write has failed.
  void RetrySaving();

  const char* name() const { return name_; }

 private:
  void Keep(TimelineEvent event) RAFTKV_LOCK_RULE(requires_capability(mutex_));
  void SaveSoon() RAFTKV_LOCK_RULE(requires_capability(mutex_));
  void Save();

  const char* const name_;
  const Limits limits_;
  WorkerPool* const writer_;

  mutable Mutex mutex_;
  std::deque<TimelineEvent> events_ RAFTKV_GUARDED_BY(mutex_);
  std::map<std::string, size_t> counts_ RAFTKV_GUARDED_BY(mutex_);  // by kind
  std::string path_ RAFTKV_GUARDED_BY(mutex_);
  bool is_open_ RAFTKV_GUARDED_BY(mutex_) = false;
  bool is_saving_ RAFTKV_GUARDED_BY(mutex_) = false;
  bool must_rewrite_ RAFTKV_GUARDED_BY(mutex_) = false;
  std::string unsaved_ RAFTKV_GUARDED_BY(mutex_);       // lines to append
  size_t dropped_lines_ RAFTKV_GUARDED_BY(mutex_) = 0;  // that the file still has
};

}  // namespace raftkv::server
