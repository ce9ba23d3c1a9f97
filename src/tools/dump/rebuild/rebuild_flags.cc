#include "tools/dump/rebuild/rebuild_flags.h"

#include <string_view>

#include "common/formats/moment.h"
#include "tools/dump/rebuild/replay_flags.h"

namespace raftkv::tools::dump {

// CLI11 would take an empty text, such as that of an unset shell variable, for no option at all.
CLI::Option* AddAtOption(CLI::App* app, std::optional<std::string>* at) {
  return app->add_option_function<std::string>(
      "--at", [at](const std::string& text) { *at = text; },
      "As of this time, such as '2027-01-05 14:03', '14:03' or '1h ago'; in local time, unless it "
      "names a time zone");
}

void RebuildFlags::AddTo(CLI::App* app, bool to_is_required) {
  CLI::Option* const to =
      app->add_option("--to", to_,
                      "Use the state as of this point: index:NUMBER (of the log), revision:NUMBER "
                      "(of the store), time:TIME (like --at), commit (the commit index on disk, "
                      "which may lag behind acknowledged writes) or last (the end of the log)");
  if (to_is_required) {
    to_.clear();
    to->description(to->get_description() + ". Give this or --at");
  } else {
    to->capture_default_str();
    app->add_flag("--replay")->description(kAlwaysReplays);
  }
  AddAtOption(app, &at_)->excludes(to);
  app->add_option("--from-snapshot", options_.snapshot_file,
                  "A snapshot of this cluster (from 'raftkvctl snapshot save') to start from, if "
                  "the log no longer reaches back far enough");
  app->add_option("--scratch-dir", scratch_dir_,
                  "Directory for temporary files (default: $TMPDIR or /tmp). On the same file "
                  "system as the data directory, they need less space");
}

Status RebuildFlags::Prepare() {
  constexpr std::string_view kTime = "time:";
  if (to_.starts_with(kTime)) at_ = to_.substr(kTime.size());
  if (at_) {
    RAFTKV_ASSIGN_OR_RETURN(at_ms_, ParseMoment(*at_, NowMs()));
  } else if (to_.empty()) {
    return InvalidArgument("--to is required, or --at with a time");
  } else {
    RAFTKV_ASSIGN_OR_RETURN(options_.target, ParseTarget(to_));
  }
  RAFTKV_ASSIGN_OR_RETURN(scratch_, ScratchDirectory::Make(scratch_dir_));
  return Status::Ok();
}

backup::Target RebuildFlags::BackupTarget() const {
  if (options_.target.kind != Target::Kind::kRevision) return {.time_ms = at_ms_};
  return {.revision = static_cast<int64_t>(options_.target.value)};
}

Status RebuildFlags::FindTarget(const NodeDirectory& directory, Report* report) {
  if (!at_ms_) return Status::Ok();
  RAFTKV_ASSIGN_OR_RETURN(const auto timeline, OpenTimeline(directory, report));
  RAFTKV_ASSIGN_OR_RETURN(options_.target, timeline->TargetAt(*at_ms_));
  return Status::Ok();
}

StatusOr<std::unique_ptr<Timeline>> RebuildFlags::OpenTimeline(const NodeDirectory& directory,
                                                               Report* report) const {
  return Timeline::Open(directory, scratch_.get(), options_.snapshot_file, report);
}

}  // namespace raftkv::tools::dump
