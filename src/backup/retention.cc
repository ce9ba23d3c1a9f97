#include "backup/retention.h"

#include <algorithm>
#include <ranges>

#include "backup/histories.h"
#include "common/events/events.h"
#include "common/mutation.h"

namespace raftkv::backup {
namespace {

bool IsWholeAtEnd(const Series& series) {
  return series.latest && !series.copies.empty() &&
         series.Reach(series.copies.back().position.index) >= series.end();
}

// The same id is not enough: `own` may come from an old copy of a directory, and lack writes that
// only `other` has.
bool IsProvedOurs(const Series& other, const Series& own, const Retention& retention) {
  if (Mutated(Mutation::kForeignSeriesExpires)) return true;
  if (other.is_locked()) return retention.seen.contains(other.name) && MayLeadTo(other, own);
  const bool is_own =
      other.id().none() ? retention.seen.contains(other.name) : other.id() == own.id();
  return is_own && LeadsTo(other, own);
}

// It must be old by the cluster's clock and by the time of day.
bool HasExpired(const Series& other, const Series& own, uint64_t retention_ms) {
  const Latest& now = *own.latest;
  if (now.calendar.first_clock_ms() + retention_ms > now.clock_ms ||
      other.LastTimeMs() >= now.time_ms() - static_cast<int64_t>(retention_ms)) {
    return false;
  }
  if (other.latest) return other.latest->clock_ms + retention_ms < now.clock_ms;
  // Its clock can't be read, so the own series must cover all of the retention.
  const FullCopy& oldest = own.copies.front();
  return other.copies.empty() || (other.is_locked() && other.end() <= oldest.position.index &&
                                  oldest.clock_ms + retention_ms < now.clock_ms);
}

// Removes files in as few requests as it can, but finishes each folder before it begins the next.
Status RemoveAll(Place* place, const std::vector<std::string>& paths) {
  const auto folder_of = [](std::string_view path) { return path.substr(0, path.rfind('/')); };
  for (auto begin = paths.begin(); begin != paths.end();) {
    const auto end = std::find_if(
        begin, paths.end(), [&](const auto& path) { return folder_of(path) != folder_of(*begin); });
    RAFTKV_RETURN_IF_ERROR(place->RemoveMany(std::vector<std::string>(begin, end)));
    begin = end;
  }
  return Status::Ok();
}

// The newest mark goes last, because the next try needs it as the proof.
Status DeleteSeries(Place* place, const Series& series) {
  const std::string& name = series.name;
  if (series.latest && !series.latest->newest_copy.empty()) {
    // Tell readers that no copy is to be expected. A place that is full must be emptied all the same.
    Mark farewell{series.mark_name, *series.latest, series.label};
    ++farewell.name.number;
    farewell.latest.newest_copy.clear();
    (void)WriteWhole(place, farewell.name.Path(name), EncodeMark(farewell));
  }
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<ChangesFile> changes, ListChanges(place, name));
  RAFTKV_ASSIGN_OR_RETURN(const auto trials, place->List(TrialsFolder(name), ""));
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<MarkName> marks, ListMarks(place, name));
  std::vector<std::string> paths{LatestPath(name)};
  for (const FullCopy& copy : series.copies) paths.push_back(copy.Path(name));
  for (const ChangesFile& file : changes) paths.push_back(file.Path(name));
  for (const StoredFile& file : trials) paths.push_back(TrialsFolder(name) + "/" + file.name);
  for (const MarkName& mark : std::views::reverse(marks)) paths.push_back(mark.Path(name));
  RAFTKV_RETURN_IF_ERROR(RemoveAll(place, paths));
  LogEvent(EventKind::kBackup, LogLevel::kInfo,
           "deleted a backup that is older than the retention series={}", name);
  return place->RemoveUnfinished(name);
}

}  // namespace

std::vector<std::string> ExpiredFiles(const Series& series, const Retention& retention) {
  if (!IsWholeAtEnd(series)) return {};
  // The oldest moment that is kept needs the last good copy before it.
  size_t base = series.copies.size() - 1;
  while (base > 0 && (series.copies[base].clock_ms + retention.ms > series.latest->clock_ms ||
                      !retention.is_intact(series.copies[base]))) {
    --base;
  }
  std::vector<std::string> paths;
  paths.reserve(base);
  for (size_t i = 0; i < base; ++i) paths.push_back(series.copies[i].Path(series.name));
  // The next leader knows the series by the file that the newest mark names, or by a later one.
  const Index kept_from =
      std::min(series.copies[base].position.index + 1, series.latest->last_file.last);
  for (const ChangesFile& file : series.changes) {
    if (file.last < kept_from) paths.push_back(file.Path(series.name));
  }
  return paths;
}

Status DeleteExpired(Place* place, const Series& series, const std::vector<Series>& others,
                     const Retention& retention) {
  if (!IsWholeAtEnd(series)) return Status::Ok();
  const Status deleted = RemoveAll(place, ExpiredFiles(series, retention));
  // The changes before the first copy are of no use, but may be too young for the bucket to give up.
  const bool is_young = series.copies.front().clock_ms + retention.ms > series.latest->clock_ms;
  if (!is_young || deleted.code() != Code::kPermissionDenied) RAFTKV_RETURN_IF_ERROR(deleted);
  const auto may_go = [&](const Series& other) {
    return other.cluster == series.cluster && IsProvedOurs(other, series, retention) &&
           HasExpired(other, series, retention.ms);
  };
  for (const Series& other : others) {
    if (!may_go(other)) continue;
    RAFTKV_ASSIGN_OR_RETURN(const Series fresh, ReadOutline(place, other.name));
    if (may_go(fresh)) RAFTKV_RETURN_IF_ERROR(DeleteSeries(place, fresh));
  }
  return Status::Ok();
}

}  // namespace raftkv::backup
