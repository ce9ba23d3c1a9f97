#include "tools/dump/rebuild/timeline.h"

#include <algorithm>

#include <fmt/core.h>

#include "common/formats/moment.h"
#include "store/records/command.h"
#include "store/tables/cluster_state.h"
#include "tools/dump/read/log_reader.h"
#include "tools/dump/read/state_reader.h"

namespace raftkv::tools::dump {

StatusOr<std::unique_ptr<Timeline>> Timeline::Open(const NodeDirectory& directory,
                                                   const ScratchDirectory* scratch,
                                                   const std::string& snapshot_file,
                                                   Report* report) {
  std::unique_ptr<Timeline> timeline(new Timeline(&directory, report));
  store::Engine* const stored = directory.engine();
  RAFTKV_ASSIGN_OR_RETURN(const store::AppliedRecord applied, ReadAppliedOrInitial(stored));
  RAFTKV_ASSIGN_OR_RETURN(const LogBounds bounds, ReadLogBounds(stored, ReadLogMeta(stored)));
  const bool log_goes_on = bounds.last > applied.position.index;
  if (scratch == nullptr) {
    timeline->lacks_entries_ = log_goes_on;
  } else if (log_goes_on || !snapshot_file.empty()) {
    RAFTKV_ASSIGN_OR_RETURN(timeline->scratch_, ScratchDirectory::Make(scratch->path()));
    RebuildOptions options;
    options.snapshot_file = snapshot_file;
    RAFTKV_ASSIGN_OR_RETURN(timeline->replayed_,
                            RebuiltState::Make(directory, *timeline->scratch_, options));
  }
  store::Engine* const state = timeline->engine();
  RAFTKV_ASSIGN_OR_RETURN(timeline->times_, store::RevisionTimes::Open(state->db(), state->kv()));
  return timeline;
}

StatusOr<int64_t> Timeline::RevisionAt(int64_t time_ms) {
  const StatusOr<store::RevisionAtTime> found = times_->At(time_ms);
  const bool is_newest = found.ok() && found->revision == times_->revision();
  if (lacks_entries_ && (is_newest || found.status().code() == Code::kUnavailable)) {
    return Status(Code::kOutOfRange,
                  "the running node has not flushed the state of that time yet; ask the node");
  }
  if (!found.ok()) {
    // The program's own name goes in front of the message.
    constexpr std::string_view kFromServer = "raftkv: ";
    std::string why = found.status().message();
    if (why.starts_with(kFromServer)) why.erase(0, kFromServer.size());
    return Status(found.status().code(), why);
  }
  std::string what = "revision " + std::to_string(found->revision);
  if (found->time_ms != 0) what += ", made " + FormatMoment(found->time_ms);
  if (is_newest) what += "; it is the newest here, and the cluster may have had later ones";
  if (found->is_estimate) what += "; this is an estimate, because the clocks were wrong then";
  Tell(time_ms, what);
  return found->revision;
}

StatusOr<Target> Timeline::TargetAt(int64_t time_ms) {
  const StatusOr<int64_t> revision = RevisionAt(time_ms);
  if (revision.ok()) return Target{Target::Kind::kRevision, static_cast<uint64_t>(*revision)};
  if (revision.status().code() != Code::kOutOfRange) return revision.status();
  RAFTKV_ASSIGN_OR_RETURN(const std::optional<Index> index, IndexAt(time_ms));
  if (!index) return revision.status();
  Tell(time_ms, "index " + std::to_string(index->value()) + " of the log");
  return Target{Target::Kind::kIndex, index->value()};
}

// Returns the last command at or before `time_ms`, if the log also has a later one.
StatusOr<std::optional<Index>> Timeline::IndexAt(int64_t time_ms) const {
  RAFTKV_ASSIGN_OR_RETURN(const store::ClusterState cluster,
                          store::ReadClusterState(engine()->db(), engine()->kv()));
  store::Engine* const log = directory_->engine();
  RAFTKV_ASSIGN_OR_RETURN(const LogBounds bounds, ReadLogBounds(log, ReadLogMeta(log)));
  std::optional<Index> found;
  if (cluster.calendar.empty()) return found;
  uint64_t clock_ms = 0;
  bool is_past = false;
  // Damage is passed over, because building the state checks the whole log.
  const auto take = [&](Index index, const store::Command& command) {
    if (is_past) return;
    clock_ms = std::max(clock_ms, command.time_ms);
    is_past = cluster.calendar.TimeOfEntry(index, clock_ms) > time_ms;
    // Nothing says how long the cluster was down before its first note.
    if (!is_past && clock_ms >= cluster.calendar.first_clock_ms()) found = index;
  };
  RAFTKV_RETURN_IF_ERROR(ForEachReadableCommand(log, bounds.first, bounds.last, take));
  if (!is_past) found.reset();
  return found;
}

void Timeline::Tell(int64_t time_ms, const std::string& what) const {
  report_->Flush();
  fmt::print(stderr, "raftkv-dump: note: {} is {}\n", FormatMoment(time_ms), what);
}

}  // namespace raftkv::tools::dump
