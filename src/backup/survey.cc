#include "backup/survey.h"

#include <algorithm>
#include <utility>

#include "backup/full_copy.h"
#include "store/records/command.h"
#include "store/snapshot/sha256.h"

namespace raftkv::backup {
namespace {

// Returns the moment of the entry `index`, which ends a file, or `otherwise` if that is unreadable.
StatusOr<Moment> MomentAtEndOfFile(Place* place, const Series& series, Index index,
                                   const Moment& otherwise, Survey* survey) {
  const auto file = std::ranges::find(series.changes, index, &ChangesFile::last);
  if (file == series.changes.end() || series.calendar.empty()) return otherwise;
  const StatusOr<Changes> changes = ReadChanges(place, series.name, *file);
  if (!changes.ok()) {
    if (!IsFaultOfFile(changes.status())) return changes.status();
    survey->faults.push_back(changes.status().message());
    return otherwise;
  }
  const uint64_t clock_ms = store::DecodeCommand(changes->entries.back().bytes())->time_ms;
  return Moment{std::max(otherwise.time_ms, series.calendar.TimeOfEntry(index, clock_ms))};
}

// Reads the copy only if its size is not the one that it had.
Status CheckIfOdd(Place* place, const Series& series, const FullCopy& copy) {
  const std::optional<Latest>& latest = series.latest;
  const bool is_size_known = latest && latest->newest_copy == copy.Name() && latest->copy_bytes > 0;
  const bool is_plausible = is_size_known ? copy.stored.bytes == latest->copy_bytes
                                          : copy.stored.bytes > store::kSha256Bytes;
  return is_plausible ? Status::Ok() : ReadFullCopy(place, series.name, copy, nullptr, nullptr);
}

Status CheckIfOdd(Place* place, const Series& series, const ChangesFile& file) {
  if (file.stored.bytes > store::kSha256Bytes) return Status::Ok();
  return ReadChanges(place, series.name, file).status();
}

template <typename File>
Status DropCutFiles(Place* place, const Series& series, std::vector<File>* files, Survey* survey) {
  for (const File& file : std::exchange(*files, {})) {
    const Status checked = CheckIfOdd(place, series, file);
    if (!checked.ok() && !IsFaultOfFile(checked)) return checked;
    if (checked.ok()) files->push_back(file);
    if (!checked.ok()) survey->faults.push_back(checked.message());
  }
  return Status::Ok();
}

}  // namespace

StatusOr<Survey> SurveySeries(Place* place, const Series& listed) {
  Survey survey;
  survey.faults = FaultsOfOutline(*place, listed);
  if (listed.is_locked()) return survey;
  Series series = listed;
  RAFTKV_RETURN_IF_ERROR(DropCutFiles(place, listed, &series.copies, &survey));
  RAFTKV_RETURN_IF_ERROR(DropCutFiles(place, listed, &series.changes, &survey));
  for (size_t next = 0; next < series.copies.size();) {
    const FullCopy& first = series.copies[next];
    Index reach = first.position.index;
    // A copy may lie a few entries after the last command, which is where files end.
    for (; next < series.copies.size() && series.copies[next].position.index <= reach; ++next) {
      reach = series.Reach(reach);
    }
    Span span{series.MomentOf(first), series.MomentOf(series.copies[next - 1])};
    if (series.latest && reach >= series.end() && series.latest->last_file.last == series.end() &&
        series.latest->revision >= span.to.revision) {
      span.to = {series.latest->time_ms(), series.latest->revision};
    } else {
      RAFTKV_ASSIGN_OR_RETURN(span.to, MomentAtEndOfFile(place, series, reach, span.to, &survey));
    }
    if (reach >= series.end()) {
      next = series.copies.size();
    } else if (listed.Reach(reach) == reach) {
      survey.faults.push_back(ErrMissingAfter(*place, series, reach).message());
    }
    survey.spans.push_back(span);
  }
  return survey;
}

}  // namespace raftkv::backup
