// Holds the options of the commands that build a state from the log (rebuild.h).
#pragma once

#include <memory>
#include <string>

#include <CLI/CLI.hpp>

#include "common/status.h"
#include "tools/dump/rebuild/rebuild.h"
#include "tools/support/scratch.h"

namespace raftkv::tools::dump {

class RebuildFlags {
 public:
  // Adds --to, --from-snapshot and --scratch-dir. Unless it is required, --to defaults to last.
  void AddTo(CLI::App* app, bool to_is_required);

  // Reads the options and makes the scratch directory. Call it from Command::Prepare.
  Status Prepare();

  RebuildOptions& options() { return options_; }
  const ScratchDirectory& scratch() const { return *scratch_; }

 private:
  std::string to_ = "last";
  std::string scratch_dir_;
  RebuildOptions options_;
  std::unique_ptr<ScratchDirectory> scratch_;
};

}  // namespace raftkv::tools::dump
