#include "tools/dump/rebuild/replay_flags.h"

namespace raftkv::tools::dump {

void ReplayFlags::AddTo(CLI::App* app) {
  app->add_flag(
      "--replay", replays_,
      "First replay the log entries that are known to be committed, on a temporary copy. This "
      "gives what the node would serve after a restart, before it hears from other members");
  app->add_option("--through", through_,
                  "Replay up to this log index, or to the end of the log with 'last'");
  app->add_option("--scratch-dir", scratch_parent_,
                  "Where to make the temporary copy for --replay (default: $TMPDIR or /tmp). On "
                  "the same file system as the data directory, it needs almost no space");
}

Status ReplayFlags::Prepare(bool is_live) {
  if (is_live && replays_) {
    return InvalidArgument(
        "--replay works in a copy, which can't be made of a running node's directory");
  }
  RAFTKV_RETURN_IF_ERROR(ReadThrough());
  if (!replays_) return Status::Ok();
  RAFTKV_ASSIGN_OR_RETURN(scratch_, ScratchDirectory::Make(scratch_parent_));
  return Status::Ok();
}

Status ReplayFlags::ReadThrough() {
  if (through_.empty()) return Status::Ok();
  if (!replays_) return InvalidArgument("--through needs --replay");
  const StatusOr<Target> target =
      through_ == "last" ? Target{Target::Kind::kLast} : ParseIndex(through_);
  if (!target.ok()) {
    return InvalidArgument("--through takes an index or 'last', not '" + through_ + "'");
  }
  options_.target = *target;
  return Status::Ok();
}

}  // namespace raftkv::tools::dump
