// Builds the state as of a point in the log. Works in a scratch database, so the node's directory
// is not changed.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "common/status.h"
#include "common/types.h"
#include "replay/scratch_state.h"
#include "store/engine/engine.h"
#include "store/kv_store.h"
#include "store/snapshot/snapshot_source.h"
#include "tools/dump/read/directory.h"
#include "tools/support/scratch.h"
#include "wal/log_store.h"

namespace raftkv::tools::dump {

// Says how far the log is applied.
struct Target {
  enum class Kind {
    kLast,      // the end of the log
    kCommit,    // the commit index in the hard state, which may lag what was acknowledged
    kCertain,   // as kCommit, but the end of the log if this node is the only voter
    kIndex,     // an index of the log
    kRevision,  // a revision of the store: up to the entry that made it
  };
  Kind kind = Kind::kLast;
  uint64_t value = 0;

  // Returns whether the user asked for the newest state, and not for a certain point.
  bool IsNewest() const { return kind != Kind::kIndex && kind != Kind::kRevision; }
};

// Parses the number of a log entry.
StatusOr<Target> ParseIndex(const std::string& text);

struct RebuildOptions {
  Target target;
  // The backup (raftkvctl snapshot save) to start from instead of the stored state; empty for none.
  std::string snapshot_file;
  // Start from the empty store where the log begins at 1, even if the stored state would do.
  bool prefer_empty = false;
  // Entries for which `alone` is true are applied one by one, and then given to `applied`, with the
  // database as it then is.
  std::function<bool(const Entry&)> alone;
  std::function<void(const Entry&, store::Engine*)> applied;
};

// Holds a state that was rebuilt from the log. Not thread-safe.
class RebuiltState {
 public:
  // Verifies the whole log, then builds the state. Returns kOutOfRange, and says what can be
  // reached, if the log does not lead from any available state to the target. Returns kCorruption
  // if the log or the state is damaged, and kInvalidArgument for a backup that does not belong to
  // this log.
  static StatusOr<std::unique_ptr<RebuiltState>> Make(const NodeDirectory& directory,
                                                      const ScratchDirectory& scratch,
                                                      const RebuildOptions& options);

  store::Engine* engine() const { return scratch_.engine(); }
  const store::KvStore& kv() const { return *scratch_.kv(); }

  // Returns what the state was built from: "the stored state", "an empty store" or "the backup".
  const std::string& base() const { return base_; }
  LogPosition base_position() const { return base_position_; }
  int64_t base_revision() const { return base_revision_; }
  uint64_t replayed() const { return replayed_; }
  // Returns how many entries were applied beyond the commit index in the hard state. They may never
  // have been acknowledged to a client.
  uint64_t beyond_commit() const { return beyond_commit_; }

  // Goes on to the end of the log of the directory that it was made from.
  Status ApplyRest(const NodeDirectory& directory);

  // Returns the whole state as a snapshot source. engine() and kv() can't be used afterwards.
  StatusOr<std::unique_ptr<store::SnapshotSource>> TakeSource();

 private:
  class Builder;
  RebuiltState() = default;

  Membership membership_;
  replay::ScratchState scratch_;
  std::string base_;
  LogPosition base_position_;
  int64_t base_revision_ = 1;
  uint64_t replayed_ = 0;
  uint64_t beyond_commit_ = 0;
};

// Returns options for a scratch database, with small caches and memtables.
store::EngineOptions ScratchEngineOptions(const std::string& path);

// Calls replay::ApplyLog with the callbacks of `options`, and shows its progress. `kv` is stored in
// `engine`.
StatusOr<uint64_t> ReplayLog(const raft::LogReader& log, store::Engine* engine, store::KvStore* kv,
                             Index last, int64_t revision, const RebuildOptions& options);

}  // namespace raftkv::tools::dump
