// Defines --replay, with which a command sees what only the log holds after a crash.
#pragma once

#include <CLI/CLI.hpp>
#include <memory>
#include <string>

#include "common/status.h"
#include "tools/dump/rebuild/rebuild.h"
#include "tools/support/scratch.h"

namespace raftkv::tools::dump {

// The help for --replay where it makes no difference.
inline constexpr char kAlwaysReplays[] = "Not needed: this command replays the log by itself";

class ReplayFlags {
 public:
  // Adds --replay, --through and --scratch-dir.
  void AddTo(CLI::App* app);
  // Acts as if --replay was given.
  void Imply() { replays_ = true; }
  // Checks the flags, and makes the scratch directory. Call it in the parent process.
  Status Prepare(bool is_live);

  const RebuildOptions& options() const { return options_; }
  const std::string& scratch_parent() const { return scratch_parent_; }
  // Returns null without --replay.
  const ScratchDirectory* scratch() const { return scratch_.get(); }

 private:
  Status ReadThrough();

  bool replays_ = false;
  std::string through_;
  std::string scratch_parent_;
  RebuildOptions options_{.target = {Target::Kind::kCertain}};
  std::unique_ptr<ScratchDirectory> scratch_;
};

}  // namespace raftkv::tools::dump
