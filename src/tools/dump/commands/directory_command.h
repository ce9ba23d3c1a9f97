// Provides the base class of the subcommands that open one node's directory as a whole.
#pragma once

#include <memory>
#include <string>

#include "tools/dump/commands/command.h"
#include "tools/dump/read/directory.h"
#include "tools/dump/rebuild/replay_flags.h"
#include "tools/support/scratch.h"

namespace raftkv::tools::dump {

class DirectoryCommand : public Command {
 protected:
  // Says whether the command accepts --live, which lets it read a running node's directory.
  enum class Live { kRefused, kAllowed };
  // A command that needs only the applied state also takes backups and etcd's files.
  enum class Needs { kState, kNode };
  DirectoryCommand(CLI::App* parent, const About& about, Live live = Live::kRefused,
                   Needs needs = Needs::kState);

  const std::string& path() const { return path_; }
  const Input& input() const { return input_; }
  bool live() const { return live_; }

  // Adds --replay, which StateOf then follows.
  void AddReplay();
  ReplayFlags& replay_flags() { return replay_flags_; }
  // Returns null without --replay.
  const RebuiltState* replayed_state() const { return replayed_state_.get(); }
  store::Engine* StateOf(const NodeDirectory& directory) const {
    return replayed_state_ ? replayed_state_->engine() : directory.engine();
  }
  // Calls ReportLeftOut for that state.
  void ReportNotShown(const NodeDirectory& directory, Report* report) const;

 private:
  // Runs in the child process while that can still fork.
  virtual void BeforeOpening() {}

  // Checks the command's own options, like Command::Prepare.
  virtual Status PrepareOptions() { return Status::Ok(); }

  // Does the work, like Command::Run. Without --live the command fails if a node has started in the
  // meantime, since that may have changed what was read.
  virtual Status RunOn(const NodeDirectory& directory, Report* report) = 0;

  // Runs instead of RunOn if the directory can't be opened. `why` is the error from opening it, and
  // is returned by default.
  virtual Status RunWithout(const Status& why, Report*) { return why; }

  Status Prepare() final;
  Status Run(Report* report) final;
  Status ReplayAndRun(const NodeDirectory& directory, Report* report);

  Input input_;
  std::string path_;
  bool live_ = false;
  std::unique_ptr<ScratchDirectory> live_scratch_;
  ReplayFlags replay_flags_;
  std::unique_ptr<RebuiltState> replayed_state_;
};

}  // namespace raftkv::tools::dump
