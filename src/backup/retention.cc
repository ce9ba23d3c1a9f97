#include "backup/retention.h"

#include <algorithm>

#include "common/log.h"

namespace raftkv::backup {
namespace {

// `other` may be of an earlier cluster with the same id and another clock. So it must be old by both
// clocks, and this cluster must have run for that long.
StatusOr<bool> HasExpired(Place* place, const std::string& other, const SeriesName& name,
                          const Latest& now, uint64_t retention_ms) {
  if (now.calendar.first_clock_ms() + retention_ms > now.clock_ms) return false;
  const int64_t oldest_ms = now.time_ms() - static_cast<int64_t>(retention_ms);
  const StatusOr<Latest> latest = ReadLatest(place, other);
  if (latest.ok()) {
    return latest->clock_ms + retention_ms < now.clock_ms && latest->time_ms() < oldest_ms;
  }
  if (!IsFaultOfFile(latest.status())) return latest.status();
  // Without `latest` its age is not known. It goes only if nothing can be restored from it.
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<FullCopy> copies, ListCopies(place, other));
  return copies.empty() && name.began_ms < oldest_ms;
}

// `latest` goes before the changes, because it would report the copies as missing. It goes after the
// copies, so that the next try still knows their age.
Status DeleteSeries(Place* place, const std::string& series) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<FullCopy> copies, ListCopies(place, series));
  for (const FullCopy& copy : copies) RAFTKV_RETURN_IF_ERROR(place->Remove(copy.Path(series)));
  RAFTKV_RETURN_IF_ERROR(place->Remove(LatestPath(series)));
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<ChangesFile> changes, ListChanges(place, series));
  for (const ChangesFile& file : changes) RAFTKV_RETURN_IF_ERROR(place->Remove(file.Path(series)));
  LogInfo("deleted a backup that is older than the retention series={}", series);
  return place->RemoveUnfinished(series);
}

}  // namespace

bool IsWholeAtEnd(const Series& series) {
  return !series.copies.empty() &&
         series.Reach(series.copies.back().position.index) >= series.end();
}

std::vector<std::string> ExpiredFiles(const Series& series, uint64_t retention_ms) {
  if (!series.latest || !IsWholeAtEnd(series)) return {};
  // The oldest moment that is kept needs the last copy before it.
  size_t base = 0;
  while (base + 1 < series.copies.size() &&
         series.copies[base + 1].clock_ms + retention_ms <= series.latest->clock_ms) {
    ++base;
  }
  std::vector<std::string> paths;
  paths.reserve(base);
  for (size_t i = 0; i < base; ++i) paths.push_back(series.copies[i].Path(series.name));
  // The next leader knows the series by the file that `latest` names, or by a later one.
  const Index kept_from =
      std::min(series.copies[base].position.index + 1, series.latest->last_file.last);
  for (const ChangesFile& file : series.changes) {
    if (file.last < kept_from) paths.push_back(file.Path(series.name));
  }
  return paths;
}

Status DeleteExpired(Place* place, const Series& series, uint64_t retention_ms) {
  if (!series.latest || !IsWholeAtEnd(series)) return Status::Ok();
  for (const std::string& path : ExpiredFiles(series, retention_ms)) {
    RAFTKV_RETURN_IF_ERROR(place->Remove(path));
  }
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<std::string> folders, place->Folders());
  for (const std::string& folder : folders) {
    const std::optional<SeriesName> name = ParseSeriesName(folder);
    if (!name || name->cluster != series.cluster || folder == series.name) continue;
    RAFTKV_ASSIGN_OR_RETURN(const bool has_expired,
                            HasExpired(place, folder, *name, *series.latest, retention_ms));
    if (has_expired) RAFTKV_RETURN_IF_ERROR(DeleteSeries(place, folder));
  }
  return Status::Ok();
}

}  // namespace raftkv::backup
