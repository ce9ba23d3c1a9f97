// Runs the clients that watch. Each has a few watches on one stream, and resumes at another node
// when the stream breaks, or at random times.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "common/status.h"
#include "torture/clients/crew.h"
#include "torture/clients/historian.h"
#include "torture/clients/recorder.h"
#include "torture/judges/store_history.h"
#include "torture/judges/watch_judge.h"
#include "torture/options.h"

namespace raftkv::torture {

class Watchers {
 public:
  // Watches keys that start with `prefix`, from revision `first` on at the earliest. Errors that
  // show at once go to `recorder`: watches that were refused or cancelled, and streams that ended
  // in a way after which etcd's clients don't resume. `historian` says what may be compacted. All
  // three pointers must outlive this object.
  Watchers(const Options& options, std::vector<std::string> endpoints, std::string prefix,
           int64_t first, VersionPool* pool, const Historian* historian, Recorder* recorder);
  ~Watchers();

  void Start();
  // Makes the clients keep their streams from now on, unless these break.
  void Stay() { stays_ = true; }
  // Waits until every watch has been served to the end of `history`. After `seconds`, returns
  // kDeadlineExceeded and names a watch that has not.
  Status WaitUntilServed(const StoreHistory& history, double seconds) const;
  void Stop() { crew_.Stop(); }

  // Returns what arrived on all streams. Call it after Stop.
  const std::vector<WatchRecord>& records() const { return records_; }

 private:
  class Watcher;

  void AddRecords(std::vector<WatchRecord> records);

  const Options options_;
  const std::vector<std::string> endpoints_;
  const std::string prefix_;
  const int64_t first_;
  VersionPool* const pool_;
  const Historian* const historian_;
  Recorder* const recorder_;
  std::atomic<bool> stays_{false};
  std::mutex mutex_;
  std::vector<WatchRecord> records_;
  std::vector<std::unique_ptr<Watcher>> watchers_;
  Crew crew_;
};

}  // namespace raftkv::torture
