// Follows what happens to all keys of a run, and makes the store forget what has been read.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <thread>
#include <vector>

#include "common/rng.h"
#include "common/status.h"
#include "tools/ctl/client.h"
#include "torture/options.h"
#include "torture/store_history.h"

namespace raftkv::torture {

// Reads the history with a new watch every few seconds, at any node. In a cluster of its own it also
// compacts, so that watches from the past are cancelled.
class Historian {
 public:
  // Follows the keys with `prefix` from revision `first` on, before which there are none; `pool`
  // must outlive it.
  Historian(const Options& options, std::vector<std::string> endpoints, std::string prefix,
            int64_t first, VersionPool* pool);
  ~Historian();

  void Start();
  // Waits for what is under way.
  void Stop();
  // After Stop, when nobody writes any more: reads the rest, and from every node all that it still
  // has. kCorruption when they tell different histories, or one that does not fit what they hold.
  Status Finish(double seconds);

  // After Stop: what was read so far.
  const StoreHistory& history() const { return history_; }
  // After Stop: returns how the history contradicted a read of the keys; empty if it did not.
  const std::string& wrong() const { return wrong_; }
  // Every compaction that was asked for is at or below this revision. Thread-safe.
  int64_t compacted() const { return compacted_; }

 private:
  void Run();
  // Writes a key and returns the revision. Its event shows where a reading ends, so the history does
  // not depend on progress notifications, which are under test.
  StatusOr<int64_t> PutMark();
  // Reads from `endpoint` up to `last`, and compares the outcome with what the keys hold then.
  Status Follow(const std::string& endpoint, int64_t last, double seconds);
  // Returns a revision that was read and is not compacted yet.
  int64_t ChooseCompaction();
  // Compacts the store at `revision`. Also succeeds if it is compacted that far already.
  Status Compact(int64_t revision);

  const bool compacts_;
  const std::vector<std::string> endpoints_;
  const std::string prefix_;
  VersionPool* const pool_;
  Rng rng_;
  tools::ctl::Client client_;
  StoreHistory history_;
  KeyState state_;  // the keys at the end of history_
  std::atomic<int64_t> compacted_{0};
  std::string wrong_;
  std::atomic<bool> stop_{false};
  std::thread thread_;
};

// Returns the newest revision of the cluster.
StatusOr<int64_t> NewestRevision(const std::vector<std::string>& endpoints);

}  // namespace raftkv::torture
