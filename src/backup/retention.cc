#include "backup/retention.h"

#include <algorithm>

#include "backup/histories.h"
#include "common/log.h"
#include "common/mutation.h"

namespace raftkv::backup {
namespace {

// The same id is not enough: `own` may come from an old copy of a directory, and lack writes that
// only `other` has.
bool IsProvedOurs(const Series& other, const Series& own) {
  if (Mutated(Mutation::kForeignSeriesExpires)) return true;
  if (own.id().none() || other.id() != own.id()) return false;
  const bool is_empty = !other.latest && other.copies.empty() && other.changes.empty();
  return is_empty || LeadsTo(other, own);
}

// It must be old by the cluster's clock and by the time of day.
bool HasExpired(const Series& other, const SeriesName& name, const Latest& now,
                uint64_t retention_ms) {
  if (now.calendar.first_clock_ms() + retention_ms > now.clock_ms) return false;
  const int64_t oldest_ms = now.time_ms() - static_cast<int64_t>(retention_ms);
  if (other.latest) {
    return other.latest->clock_ms + retention_ms < now.clock_ms &&
           other.latest->time_ms() < oldest_ms;
  }
  // Without `latest` its age is not known. It goes only if nothing can be restored from it.
  return other.copies.empty() && name.began_ms < oldest_ms;
}

// `latest` goes before the changes, because it would report the copies as missing. It goes after the
// copies, so that the next try still knows their age. The label goes last, as it is the proof.
Status DeleteSeries(Place* place, const std::string& series) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<FullCopy> copies, ListCopies(place, series));
  for (const FullCopy& copy : copies) RAFTKV_RETURN_IF_ERROR(place->Remove(copy.Path(series)));
  RAFTKV_RETURN_IF_ERROR(place->Remove(LatestPath(series)));
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<ChangesFile> changes, ListChanges(place, series));
  for (const ChangesFile& file : changes) RAFTKV_RETURN_IF_ERROR(place->Remove(file.Path(series)));
  RAFTKV_RETURN_IF_ERROR(place->Remove(LabelPath(series)));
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
    RAFTKV_ASSIGN_OR_RETURN(const Series other, ReadOutline(place, folder));
    if (IsProvedOurs(other, series) && HasExpired(other, *name, *series.latest, retention_ms)) {
      RAFTKV_RETURN_IF_ERROR(DeleteSeries(place, folder));
    }
  }
  return Status::Ok();
}

}  // namespace raftkv::backup
