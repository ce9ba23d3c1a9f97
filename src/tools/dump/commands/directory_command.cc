#include "tools/dump/commands/directory_command.h"

#include "tools/dump/commands/left_out.h"
#include "tools/dump/read/state_reader.h"

namespace raftkv::tools::dump {

DirectoryCommand::DirectoryCommand(CLI::App* parent, const About& about, Live live, Needs needs)
    : Command(parent, about) {
  if (needs == Needs::kState) {
    AddInput(&input_);
  } else {
    AddDirectory(&path_);
  }
  if (live == Live::kRefused) return;
  app()->add_flag("--live", live_,
                  "Read the directory of a running node, without changing it. Sees the log, but "
                  "only the flushed part of the applied state (kv), which may be far behind what "
                  "the node serves; for current data, ask the node");
}

Status DirectoryCommand::Prepare() {
  RAFTKV_RETURN_IF_ERROR(PrepareOptions());
  if (path_.empty()) path_ = input_.directory();
  if (input_.is_converted()) live_ = false;
  RAFTKV_RETURN_IF_ERROR(replay_flags_.Prepare(live_));
  if (!live_) return Status::Ok();
  RAFTKV_ASSIGN_OR_RETURN(live_scratch_, ScratchDirectory::Make(replay_flags_.scratch_parent()));
  return Status::Ok();
}

void DirectoryCommand::AddReplay() {
  replay_flags_.AddTo(app());
  ConvertIn(&replay_flags_.scratch_parent());
}

void DirectoryCommand::ReportNotShown(const NodeDirectory& directory, Report* report) const {
  const StatusOr<store::AppliedRecord> shown = ReadAppliedOrInitial(StateOf(directory));
  if (!shown.ok()) return report->Problem(shown.status().message());
  if (!replay_flags_.options().target.IsNewest()) return;
  ReportLeftOut(directory, shown->position.index,
                live_             ? "ask the node for them"
                : replayed_state_ ? kReplayTheRest
                                  : "add --replay to apply them",
                report);
}

Status DirectoryCommand::ReplayAndRun(const NodeDirectory& directory, Report* report) {
  if (const ScratchDirectory* const scratch = replay_flags_.scratch()) {
    RAFTKV_ASSIGN_OR_RETURN(replayed_state_,
                            RebuiltState::Make(directory, *scratch, replay_flags_.options()));
  }
  Status status = RunOn(directory, report);
  replayed_state_.reset();
  return status;
}

Status DirectoryCommand::Run(Report* report) {
  BeforeOpening();
  const StatusOr<std::unique_ptr<NodeDirectory>> directory =
      live_ ? NodeDirectory::OpenLive(path_, live_scratch_->path()) : NodeDirectory::Open(path_);
  const Status status =
      directory.ok() ? ReplayAndRun(**directory, report) : RunWithout(directory.status(), report);
  if (!live_ && directory.ok()) RAFTKV_RETURN_IF_ERROR((*directory)->CheckNotRunning());
  return status;
}

}  // namespace raftkv::tools::dump
