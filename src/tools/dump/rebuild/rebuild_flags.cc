#include "tools/dump/rebuild/rebuild_flags.h"

#include <string_view>

#include "common/formats/moment.h"
#include "tools/dump/rebuild/replay_flags.h"

namespace raftkv::tools::dump {

void RebuildFlags::AddTo(CLI::App* app, bool to_is_required) {
  CLI::Option* const to =
      app->add_option(
             "--to,--at", to_,
             "Use the state as of this point: revision:NUMBER, a time such as '2027-01-05 "
             "14:03', 14:03 or '1h ago', index:NUMBER (of the log), commit (the commit index "
             "on disk, which may lag behind acknowledged writes) or last (the end of the log)")
          ->type_name("TIME");
  app->add_option("--revision,--rev", revision_,
                  "Use the state as of this revision (0: the newest)")
      ->excludes(to);
  if (to_is_required) {
    required_to_ = to->description(to->get_description() + ". Required, unless --rev is given");
  } else {
    to->capture_default_str();
    app->add_flag("--replay")->description(kAlwaysReplays);
  }
  app->add_option("--from-snapshot", options_.snapshot_file,
                  "A snapshot of this cluster (from 'raftkvctl snapshot save') to start from, if "
                  "the log no longer reaches back far enough");
  app->add_option("--scratch-dir", scratch_dir_,
                  "Directory for temporary files (default: $TMPDIR or /tmp). On the same file "
                  "system as the data directory, they need less space");
}

Status RebuildFlags::Prepare() {
  if (required_to_ != nullptr && required_to_->empty() && !revision_) {
    return InvalidArgument("--to is required, or --rev");
  }
  if (revision_.value_or(0) != 0) to_ = "revision:" + std::to_string(*revision_);
  if (to_ == "commit") {
    options_.target = {Target::Kind::kCommit};
  } else if (constexpr std::string_view kIndex = "index:"; to_.starts_with(kIndex)) {
    RAFTKV_ASSIGN_OR_RETURN(options_.target, ParseIndex(to_.substr(kIndex.size())));
  } else {
    RAFTKV_ASSIGN_OR_RETURN(const PastPoint point, ParseMarkedPoint(to_, NowMs()));
    at_ms_ = point.time_ms;
    if (point.revision) {
      options_.target = {Target::Kind::kRevision, static_cast<uint64_t>(*point.revision)};
    }
  }
  RAFTKV_ASSIGN_OR_RETURN(scratch_, ScratchDirectory::Make(scratch_dir_));
  return Status::Ok();
}

backup::Target RebuildFlags::BackupTarget() const {
  if (options_.target.kind != Target::Kind::kRevision) return {.time_ms = at_ms_};
  return {.revision = static_cast<int64_t>(options_.target.value)};
}

bool RebuildFlags::IsTargetIn(const store::AppliedRecord& stored) const {
  const auto revision = static_cast<int64_t>(options_.target.value);
  return options_.target.kind == Target::Kind::kRevision && options_.snapshot_file.empty() &&
         revision >= stored.compact_revision && revision <= stored.revision;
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
