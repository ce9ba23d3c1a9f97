// Takes many watches through the past changes together, in short steps.
//
// A pass begins at the oldest revision that one of its watches needs, and the others join when it
// comes to theirs. It never turns back, and ends at the revision that was the newest when it began.
// A watch that comes too late waits for the next pass. So the work depends on the length of the
// history and not on the number of watches, and later watches never hold back earlier ones.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <unordered_map>
#include <utility>
#include <vector>

#include "server/watch/large_revision.h"
#include "server/watch/watch.h"
#include "server/watch/watch_index.h"
#include "server/watch/watch_stream.h"
#include "store/mvcc/changes.h"
#include "store/mvcc/history.h"

namespace raftkv::server {

// Holds consecutive changes.
struct ChangeRun {
  std::shared_ptr<const store::Changes> owner;
  std::span<const store::Change> list;
};

class HistoryPass {
 public:
  using Clock = std::chrono::steady_clock;
  using WatchNode = std::unordered_map<int64_t, Watch>::node_type;

  // `seed` is for the index.
  explicit HistoryPass(uint64_t seed) : index_(seed) {}

  // --- Watches. ---
  // Takes a watch that is in no index.
  void Add(Watch* watch);
  // During a read, a watch that has joined stays in the index. Hand it to KeepUntilRead then.
  void Remove(Watch* watch);
  void KeepUntilRead(WatchNode watch) { removed_.push_back(std::move(watch)); }
  size_t size() const { return waiting_.size() + joined_.size(); }
  // Returns the watches that have joined.
  const WatchIndex& index() const { return index_; }
  std::vector<Watch*> Joined() const;

  // --- Planning. ---
  // Lets the next pass begin `pause` from now, but at most `longest` after the first such call.
  void Gather(Clock::time_point now, Clock::duration pause, Clock::duration longest);
  void UseStoreUpTo(int64_t revision) { store_until_ = std::max(store_until_, revision); }
  // Returns when a step may be taken: `now`, later, or never.
  Clock::time_point NextStep(Clock::time_point now) const;
  // These two describe the next step. There must be a watch.
  int64_t NextRevision() const;
  bool NeedsStore() const { return IsWithinRevision() || NextRevision() <= store_until_; }

  // --- Steps. Each begins with BeginStep, and goes through memory or reads the store. ---
  void BeginStep(int64_t newest_revision);
  // Moves on to the end of `changes`, which must hold NextRevision. Returns those that are due.
  ChangeRun GoThrough(std::shared_ptr<const store::Changes> changes);
  // The request uses the index until EndRead is called.
  store::HistoryRequest BeginRead(size_t changes_max, size_t bytes_max);
  void EndRead();
  bool is_reading() const { return is_reading_; }
  // Moves on by what was read. Returns the revisions that are whole now, and keeps the rest.
  std::vector<ChangeRun> TakeRead(const std::shared_ptr<const store::Changes>& changes);
  // Returns the memory of the revision that is partly read.
  size_t unfinished_bytes() const { return unfinished_bytes_; }
  // Hands over what is read of that revision. No watch that wants any of it may then stay in the
  // pass, unless `meter` gets all of the revision.
  std::vector<ChangeRun> TakeUnfinished() {
    unfinished_bytes_ = 0;
    return std::exchange(unfinished_, {});
  }
  // Measures that revision if it is too large to keep. The pass drops it if it leaves the revision
  // unfinished.
  std::optional<RevisionMeter> meter;

  bool IsAtEnd() const { return position_ > end_; }
  // Ends the pass. Returns the watches that had joined, each with its `next` up to date.
  std::vector<Watch*> End();

 private:
  using ByRevision = std::set<std::pair<int64_t, Watch*>, ByKeyAndNumber>;

  bool IsUnderWay() const;
  bool IsWithinRevision() const { return sub_ != 0; }
  // Lets the watches join that need a revision from the position up to `last`.
  void Join(int64_t last);
  void DropUnfinished();

  ByRevision waiting_;
  ByRevision joined_;
  WatchIndex index_;
  std::vector<WatchNode> removed_;  // cancelled during the read; the index still points to them
  bool is_reading_ = false;

  int64_t position_ = 0;  // the watches that have joined have got all before it; 0: no pass
  int64_t end_ = 0;
  int64_t store_until_ = 0;
  // The changes of revision `position_` before `sub_` have been read, and are in `unfinished_`.
  uint32_t sub_ = 0;
  std::vector<ChangeRun> unfinished_;
  size_t unfinished_bytes_ = 0;

  std::optional<Clock::time_point> gathering_since_;
  Clock::time_point begin_at_ = Clock::time_point::min();
};

}  // namespace raftkv::server
