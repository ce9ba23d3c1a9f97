#include "backup/catalog.h"

#include <algorithm>
#include <utility>

#include "common/errors/reason.h"
#include "common/formats/moment.h"
#include "store/records/command.h"
#include "store/snapshot/snapshot_file.h"

namespace raftkv::backup {
namespace {

template <typename File>
StatusOr<std::vector<File>> ListParsed(Place* place, const std::string& folder,
                                       const std::string& after) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<StoredFile> stored, place->List(folder, after));
  std::vector<File> files;
  for (const StoredFile& each : stored) {
    std::optional<File> file = File::Parse(each.name);
    if (!file) continue;
    file->bytes = each.bytes;
    files.push_back(*file);
  }
  return files;
}

// Takes the calendar from the newest file that is intact, unless `latest` is as new.
Status FindCalendar(Place* place, Series* series) {
  constexpr size_t kTriesMax = 5;
  const Index known = series->latest ? series->latest->last_file.last : Index();
  if (series->latest) series->calendar = series->latest->calendar;
  const size_t count = series->changes.size();
  for (size_t i = 1; i <= std::min(count, kTriesMax) && series->changes[count - i].last > known;
       ++i) {
    StatusOr<Changes> changes = ReadChanges(place, series->name, series->changes[count - i]);
    if (changes.ok()) {
      series->calendar = std::move(changes->calendar);
      break;
    }
    if (!IsFaultOfFile(changes.status())) return changes.status();
  }
  return Status::Ok();
}

// Reads only the beginning of the copy. Returns none if that fails.
std::set<std::string> PeerUrlsInCopy(Place* place, const std::string& path) {
  store::SnapshotFileReader reader(path, nullptr);
  const auto has_header = [&reader] { return reader.check().next_chunk() > 0; };
  (void)place->Read(path, [&](std::string_view bytes) {
    RAFTKV_RETURN_IF_ERROR(reader.Add(bytes));
    return has_header() ? Status(Code::kCancelled, "the rest is not needed") : Status::Ok();
  });
  return has_header() ? PeerUrlsOf(reader.check().header().membership) : std::set<std::string>();
}

Status FindLabel(Place* place, Series* series) {
  StatusOr<Label> label = ReadLabel(place, series->name);
  series->has_label = label.ok();
  if (label.ok()) {
    series->label = *std::move(label);
    return Status::Ok();
  }
  if (!IsFaultOfFile(label.status())) return label.status();
  if (label.status().code() != Code::kNotFound) series->label_fault = label.status();
  series->label.history.cluster = series->cluster;
  if (!series->copies.empty()) {
    series->label.peer_urls = PeerUrlsInCopy(place, series->copies.back().Path(series->name));
  }
  return Status::Ok();
}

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

}  // namespace

bool IsFaultOfFile(const Status& status) {
  return status.code() == Code::kNotFound || status.code() == Code::kCorruption ||
         status.code() == Code::kFailedPrecondition;
}

Status AboutFile(const Place& place, const std::string& path, const Status& status) {
  const std::string file = place.name() + (place.name().ends_with('/') ? "" : "/") + path;
  if (status.code() == Code::kNotFound) return {status.code(), file + " is missing"};
  if (!IsFaultOfFile(status) || status.reason() == Reason::kBadBackupFile) return status;
  return {status.code(), file + " can't be used: " + status.message(), Reason::kBadBackupFile};
}

StatusOr<std::vector<FullCopy>> ListCopies(Place* place, const std::string& series) {
  return ListParsed<FullCopy>(place, CopiesFolder(series), "");
}

StatusOr<std::vector<ChangesFile>> ListChanges(Place* place, const std::string& series,
                                               Index last_from) {
  const std::string after = last_from.none() ? "" : ChangesFile{Index(), last_from}.Name();
  return ListParsed<ChangesFile>(place, ChangesFolder(series), after);
}

StatusOr<Changes> ReadChanges(Place* place, const std::string& series, const ChangesFile& file) {
  const std::string path = file.Path(series);
  const StatusOr<std::string> bytes = ReadWhole(place, path, kChangesFileBytesMax);
  StatusOr<Changes> changes = bytes.ok() ? DecodeChanges(file, *bytes) : bytes.status();
  if (!changes.ok()) return AboutFile(*place, path, changes.status());
  return changes;
}

StatusOr<Latest> ReadLatest(Place* place, const std::string& series) {
  const StatusOr<std::string> bytes = ReadWhole(place, LatestPath(series), kLatestBytesMax);
  StatusOr<Latest> latest = bytes.ok() ? DecodeLatest(*bytes) : bytes.status();
  if (!latest.ok()) return AboutFile(*place, LatestPath(series), latest.status());
  return latest;
}

StatusOr<Label> ReadLabel(Place* place, const std::string& series) {
  const StatusOr<std::string> bytes = ReadWhole(place, LabelPath(series), kLabelBytesMax);
  StatusOr<Label> label = bytes.ok() ? DecodeLabel(*bytes) : bytes.status();
  if (!label.ok()) return AboutFile(*place, LabelPath(series), label.status());
  return label;
}

std::string Describe(const Moment& moment) {
  const std::string time = FormatMoment(moment.time_ms);
  return moment.revision == 0 ? time : time + " (revision " + std::to_string(moment.revision) + ")";
}

Index Series::end() const {
  return std::max(latest ? latest->last_file.last : Index(),
                  changes.empty() ? Index() : changes.back().last);
}

Index Series::Reach(Index index) const {
  // Files are sorted by their last entries, so one that bridges others comes after them.
  for (const ChangesFile& file : changes) {
    if (file.first <= index + 1) index = std::max(index, file.last);
  }
  return index;
}

ChangesFile Series::MissingAfter(Index index) const {
  ChangesFile missing{index + 1, end()};
  for (const ChangesFile& file : changes) {
    if (file.first > index + 1) missing.last = std::min(missing.last, file.first - 1);
  }
  // A full copy may lie within the file.
  Index begun;
  for (const ChangesFile& file : changes) {
    if (file.last <= index) begun = file.last + 1;
  }
  if (!begun.none()) missing.first = begun;
  return missing;
}

Moment Series::MomentOf(const FullCopy& copy) const {
  return {calendar.empty() ? static_cast<int64_t>(copy.clock_ms)
                           : calendar.TimeOfEntry(copy.position.index, copy.clock_ms),
          copy.revision};
}

uint64_t Series::bytes() const {
  uint64_t sum = 0;
  for (const FullCopy& copy : copies) sum += copy.bytes;
  for (const ChangesFile& file : changes) sum += file.bytes;
  return sum;
}

StatusOr<Series> ReadOutline(Place* place, const std::string& name) {
  Series series;
  series.name = name;
  series.cluster = ParseSeriesName(name).value_or(SeriesName()).cluster;
  // `latest` is written after the copy that it names, and a copy after the changes before it. So
  // they are read in this order.
  StatusOr<Latest> latest = ReadLatest(place, name);
  if (latest.ok()) {
    series.latest = *std::move(latest);
  } else if (IsFaultOfFile(latest.status())) {
    series.latest_fault = latest.status();
  } else {
    return latest.status();
  }
  RAFTKV_ASSIGN_OR_RETURN(series.copies, ListCopies(place, name));
  if (!series.latest) {
    RAFTKV_ASSIGN_OR_RETURN(series.changes, ListChanges(place, name));
  }
  RAFTKV_RETURN_IF_ERROR(FindCalendar(place, &series));
  RAFTKV_RETURN_IF_ERROR(FindLabel(place, &series));
  return series;
}

StatusOr<Series> ReadSeries(Place* place, const std::string& name) {
  RAFTKV_ASSIGN_OR_RETURN(Series series, ReadOutline(place, name));
  if (!series.latest) return series;
  RAFTKV_ASSIGN_OR_RETURN(series.changes, ListChanges(place, name));
  RAFTKV_RETURN_IF_ERROR(FindCalendar(place, &series));
  return series;
}

StatusOr<std::vector<Series>> ReadCatalog(Place* place, const std::string& prefix) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<std::string> folders, place->Folders());
  std::vector<Series> catalog;
  for (const std::string& folder : folders) {
    // Tools print a cluster's id without leading zeros.
    const bool is_meant =
        folder.starts_with(prefix) ||
        folder.substr(std::min(folder.find_first_not_of('0'), folder.size())).starts_with(prefix);
    if (!is_meant || !ParseSeriesName(folder)) continue;
    RAFTKV_ASSIGN_OR_RETURN(Series series, ReadSeries(place, folder));
    if (series.HasOrHadCopy()) catalog.push_back(std::move(series));
  }
  if (catalog.empty()) {
    return Status(Code::kNotFound,
                  place->name() + " holds no finished backup" +
                      (prefix.empty() ? "" : " in a series that begins with " + prefix) +
                      "; name the place that raftkvd has as --backup-to");
  }
  std::ranges::stable_sort(catalog, {}, [](const Series& series) {
    if (series.latest) return series.latest->time_ms();
    return series.MomentOf(series.copies.back()).time_ms;
  });
  return catalog;
}

std::vector<std::string> FaultsOfOutline(const Place& place, const Series& series) {
  if (!series.latest) {
    const bool is_lost = series.latest_fault.code() != Code::kFailedPrecondition;
    return {series.latest_fault.message() +
            (is_lost ? ", so it is not known whether newer files are missing too" : "")};
  }
  std::vector<std::string> faults;
  const std::string& named = series.latest->newest_copy;
  if (!named.empty() && (series.copies.empty() || series.copies.back().Name() < named)) {
    faults.push_back(
        AboutFile(place, CopiesFolder(series.name) + "/" + named, {Code::kNotFound, ""}).message());
  }
  if (!series.label_fault.ok()) faults.push_back(series.label_fault.message());
  return faults;
}

StatusOr<Survey> SurveySeries(Place* place, const Series& series) {
  Survey survey;
  survey.faults = FaultsOfOutline(*place, series);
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
    if (reach < series.end()) {
      const std::string path = series.MissingAfter(reach).Path(series.name);
      survey.faults.push_back(AboutFile(*place, path, {Code::kNotFound, ""}).message());
    } else {
      next = series.copies.size();
    }
    survey.spans.push_back(span);
  }
  return survey;
}

}  // namespace raftkv::backup
