// Tells when the revisions of a directory were made, including those that only its log holds.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "common/status.h"
#include "store/tables/revision_times.h"
#include "tools/dump/read/directory.h"
#include "tools/dump/rebuild/rebuild.h"
#include "tools/dump/report.h"
#include "tools/support/scratch.h"

namespace raftkv::tools::dump {

// Times are milliseconds since 1970. Not thread-safe.
class Timeline {
 public:
  // Applies the whole log in a copy below `scratch`, because a later entry may correct the times of
  // earlier ones. Starts from the backup `snapshot_file` unless that is empty. Needs no `scratch` for
  // a running node, of which it sees only the stored state. `directory` must outlive the result.
  static StatusOr<std::unique_ptr<Timeline>> Open(const NodeDirectory& directory,
                                                  const ScratchDirectory* scratch,
                                                  const std::string& snapshot_file, Report* report);

  // Returns 0 if the time is not known.
  StatusOr<int64_t> TimeOf(int64_t revision) { return times_->TimeOf(revision); }

  // Returns the revision that was current at `time_ms`, and names it on standard error.
  StatusOr<int64_t> RevisionAt(int64_t time_ms);
  // Works like RevisionAt. If that revision is compacted, returns the index of that time, as long as
  // the log still has it.
  StatusOr<Target> TargetAt(int64_t time_ms);

 private:
  Timeline(const NodeDirectory* directory, Report* report)
      : directory_(directory), report_(report) {}

  store::Engine* engine() const { return replayed_ ? replayed_->engine() : directory_->engine(); }
  StatusOr<std::optional<Index>> IndexAt(int64_t time_ms) const;
  void Tell(int64_t time_ms, const std::string& what) const;

  const NodeDirectory* const directory_;
  Report* const report_;
  bool lacks_entries_ = false;  // the log goes on after the state that times_ reads
  std::unique_ptr<ScratchDirectory> scratch_;
  std::unique_ptr<RebuiltState> replayed_;
  std::unique_ptr<store::RevisionTimes> times_;
};

}  // namespace raftkv::tools::dump
