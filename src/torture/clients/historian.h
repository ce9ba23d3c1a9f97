// Records what happens to all keys of a run, and compacts the history that it has read.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "common/rng.h"
#include "common/status.h"
#include "tools/client/client.h"
#include "torture/clients/crew.h"
#include "torture/judges/store_history.h"
#include "torture/options.h"

namespace raftkv::torture {

// Reads the history with a new watch every few seconds, at any node. If this program started the
// cluster, it also compacts, so that watches from the past are cancelled. Beside a user's program it
// leaves that to the fault stale-watch, so that the timeline shows every compaction.
class Historian {
 public:
  // Follows the keys with `prefix` from revision `first` on. No such key may exist before that
  // revision. `pool` must outlive this object.
  Historian(const Options& options, std::vector<std::string> endpoints, std::string prefix,
            int64_t first, VersionPool* pool);

  void Start();
  // Stops reading, and waits for the calls that are under way.
  void Stop() { crew_.Stop(); }
  // Reads the rest of the history, and then from every node all the history that it still has.
  // Returns kCorruption if the histories differ, or don't fit the keys that the nodes hold. Call it
  // after Stop, when nobody writes any more.
  Status Finish(double seconds);

  // Returns what was read so far. Call it after Stop.
  const StoreHistory& history() const { return history_; }
  // Returns how the history contradicted a read of the keys; empty if it did not. Call it after
  // Stop.
  const std::string& wrong() const { return wrong_; }
  // Returns an upper bound for the revisions of all compactions requested so far. Thread-safe.
  int64_t compacted() const { return compacted_; }
  // Asks to read all history up to now and to raise compacted() that far, so that somebody else can
  // compact it. Returns a function that says whether that is done. Both are thread-safe.
  std::function<bool()> PrepareForCompaction();

 private:
  void Run();
  // Writes a key and returns the revision. Its event shows where a reading ends, so the history
  // does not depend on progress notifications, which are under test.
  StatusOr<int64_t> PutMark();
  // Reads from `endpoint` up to `last`, and compares the outcome with what the keys hold then.
  Status Follow(const std::string& endpoint, int64_t last, double seconds);
  // Returns a revision that was read and is not compacted yet.
  int64_t ChooseCompaction();
  // Compacts the store at `revision`. Also succeeds if it is compacted that far already.
  Status Compact(int64_t revision);

  const bool compacts_;
  const bool compacts_at_random_;
  const std::vector<std::string> endpoints_;
  const std::string prefix_;
  VersionPool* const pool_;
  Rng rng_;
  tools::ctl::Client client_;
  StoreHistory history_;
  KeyState state_;  // the keys at the end of history_
  std::atomic<int64_t> compacted_{0};
  std::atomic<uint64_t> preparations_asked_{0};
  std::atomic<uint64_t> preparations_done_{0};
  std::string wrong_;
  Crew crew_;
};

// Returns the newest revision of the cluster.
StatusOr<int64_t> NewestRevision(const std::vector<std::string>& endpoints);

}  // namespace raftkv::torture
