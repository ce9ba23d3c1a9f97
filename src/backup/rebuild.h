// Rebuilds the state of a past moment: loads a full copy, and applies the changes after it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "backup/catalog.h"
#include "backup/changes_reader.h"
#include "backup/place/place.h"
#include "common/status.h"
#include "replay/scratch_state.h"
#include "store/engine/engine.h"
#include "store/kv_store.h"
#include "store/snapshot/snapshot_source.h"

namespace raftkv::backup {

// Says where to stop. With no field set, that is the end of the series.
struct Target {
  std::optional<int64_t> time_ms;
  std::optional<int64_t> revision;
  std::optional<Index> index;
};

struct RebuildOptions {
  // A directory that does not exist, in one that does. It is removed with the state.
  std::string directory;
  store::EngineOptions engine = {};                       // its path is not used
  std::function<void(uint64_t bytes)> on_read = nullptr;  // for showing progress
  std::string revision_flag = "--to";                     // for advice in errors
  // If set, sees the state often enough to read each change before it is compacted. An error ends
  // AdvanceTo.
  std::function<Status(const store::KvStore&)> on_history = nullptr;
};

// Holds a state in a database of its own. Not thread-safe.
class RebuiltState {
 public:
  // Loads `copy`. `place` must outlive the result. For errors, see IsFaultOfFile.
  static StatusOr<std::unique_ptr<RebuiltState>> Load(Place* place, const Series* series,
                                                      const FullCopy& copy,
                                                      const RebuildOptions& options);
  ~RebuiltState();

  // Applies changes up to `target`. After a fault of a file, the state is whole as of moment().
  // Returns kOutOfRange if the series ends before the target.
  Status AdvanceTo(const Target& target);
  // Learns of the files that were written since the series was listed.
  Status ListAgain();

  const Series& series() const { return series_; }
  const store::KvStore& state() const { return *scratch_.kv(); }
  // Returns the time of the state's last command, and its revision.
  Moment moment() const;
  // Returns the latest time at which the cluster is known to have been in this state.
  Moment last_moment() const;

  // Closes the state, and opens it as a snapshot. That must be destroyed before this object.
  StatusOr<std::unique_ptr<store::SnapshotSource>> ToSnapshot();

 private:
  RebuiltState(Place* place, const Series* series, const RebuildOptions& options);

  Status LoadCopy(const FullCopy& copy);
  // Returns whether the target was reached.
  StatusOr<bool> Apply(const Changes& changes, const Target& target);
  Status ApplyUpTo(const Changes& changes, Index last, int64_t revision);

  Place* const place_;
  Series series_;
  ChangesReader changes_{place_, &series_};
  RebuildOptions options_;
  Membership membership_;
  replay::ScratchState scratch_;
};

// Returns the error that Rebuild would give for the newest moment, as far as the names of files show it.
Status CheckNewestIsWhole(Place* place, const std::vector<Series>& catalog);

// Rebuilds `target` from the series in `catalog` that holds it. `warn` is told of damaged files that
// it could do without. An error says what can be restored instead. If several histories could be
// meant, it is kInvalidArgument and lists them. It never takes an older series because a newer one
// can't be read.
StatusOr<std::unique_ptr<RebuiltState>> Rebuild(
    Place* place, const std::vector<Series>& catalog, const Target& target,
    const RebuildOptions& options, const std::function<void(const std::string&)>& warn);

}  // namespace raftkv::backup
