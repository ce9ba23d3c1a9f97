// Holds the options of the commands that build a state from the log (rebuild.h).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "backup/rebuild.h"
#include "common/cli/cli11.h"
#include "common/status.h"
#include "tools/dump/rebuild/rebuild.h"
#include "tools/dump/rebuild/timeline.h"
#include "tools/support/scratch.h"

namespace raftkv::tools::dump {

class RebuildFlags {
 public:
  // Adds --to, --rev, --from-snapshot and --scratch-dir. Unless one of the first two is required, --to
  // defaults to last.
  void AddTo(CLI::App* app, bool to_is_required);

  // Reads the options and makes the scratch directory. Call it from Command::Prepare.
  Status Prepare();

  // Turns a time into the target of options(). Call it before using those.
  Status FindTarget(const NodeDirectory& directory, Report* report);
  StatusOr<std::unique_ptr<Timeline>> OpenTimeline(const NodeDirectory& directory,
                                                   Report* report) const;

  // Returns the state of a continuous backup that has the target.
  backup::Target BackupTarget() const;

  // Returns whether the target is a revision that `stored` still has, so that it needs no log.
  bool IsTargetIn(const store::AppliedRecord& stored) const;

  RebuildOptions& options() { return options_; }
  const std::string& scratch_parent() const { return scratch_dir_; }
  const ScratchDirectory& scratch() const { return *scratch_; }

 private:
  std::string to_ = "last";
  const CLI::Option* required_to_ = nullptr;
  std::optional<int64_t> revision_;
  std::optional<int64_t> at_ms_;
  std::string scratch_dir_;
  RebuildOptions options_;
  std::unique_ptr<ScratchDirectory> scratch_;
};

}  // namespace raftkv::tools::dump
