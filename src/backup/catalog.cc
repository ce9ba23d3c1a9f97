#include "backup/catalog.h"

#include <algorithm>
#include <utility>

#include "backup/histories.h"
#include "common/errors/reason.h"
#include "common/formats/moment.h"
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
    file->stored = {each.bytes, each.modified_ms, each.is_archived};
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

bool IsLocked(const Status& status) {
  return status.reason() == Reason::kOtherKey || status.reason() == Reason::kArchivedFile;
}

std::vector<MarkName> ParseMarkNames(const std::vector<StoredFile>& files) {
  std::vector<MarkName> names;
  for (const StoredFile& file : files) {
    if (const auto name = MarkName::Parse(file.name)) names.push_back(*name);
  }
  return names;
}

template <typename Decode>
auto ReadDecoded(Place* place, const std::string& path, size_t bytes_max, const Decode& decode)
    -> decltype(decode(std::string_view())) {
  const StatusOr<std::string> bytes = ReadWhole(place, path, bytes_max);
  auto content = bytes.ok() ? decode(*bytes) : bytes.status();
  if (!content.ok()) return AboutFile(*place, path, content.status());
  return content;
}

// An older mark gives only the label, because it would hide the loss of newer files.
Status TakeNewestMark(Place* place, Series* series) {
  // Leaves room for files that other programs put into every folder.
  constexpr size_t kListed = 32;
  RAFTKV_ASSIGN_OR_RETURN(const auto files, place->ListFirst(MarksFolder(series->name), kListed));
  const std::vector<MarkName> names = ParseMarkNames(files);
  series->mark_name = names.empty() ? MarkName() : names.front();
  series->latest_fault = AboutFile(*place, MarksFolder(series->name), {Code::kNotFound, ""});
  for (size_t i = 0; i < std::min(names.size(), kMarksKept) && !series->is_locked(); ++i) {
    StatusOr<Mark> mark =
        ReadDecoded(place, names[i].Path(series->name), kMarkBytesMax, DecodeMark);
    if (!mark.ok() && !IsFaultOfFile(mark.status())) return mark.status();
    if (i == 0) series->latest_fault = mark.status();
    if (!mark.ok()) continue;
    series->label = std::move(mark->label);
    series->has_label = true;
    series->calendar = mark->latest.calendar;
    if (i == 0) series->latest = std::move(mark->latest);
    break;
  }
  return Status::Ok();
}

// A series that was begun in format 1 has marks too, if a later version has written to it.
Status TakeLatestOfFormat1(Place* place, Series* series) {
  StatusOr<Latest> old = ReadDecoded(place, LatestPath(series->name), kMarkBytesMax, DecodeLatest);
  if (!old.ok() && !IsFaultOfFile(old.status())) return old.status();
  if (!old.ok()) {
    const bool tells_more = series->mark_name.number == 0 && old.status().code() != Code::kNotFound;
    if (tells_more) series->latest_fault = old.status();
    return Status::Ok();
  }
  const Index marked = series->latest ? series->latest->last_file.last : Index();
  const bool is_newer =
      old->last_file.last > series->mark_name.index ||
      (old->last_file.last >= marked && old->time_ms() > series->mark_name.time_ms);
  if (is_newer) {
    series->latest = *std::move(old);
    series->latest_fault = Status::Ok();
  }
  return Status::Ok();
}

StatusOr<Series> ReadSeriesOnce(Place* place, const std::string& name) {
  RAFTKV_ASSIGN_OR_RETURN(Series series, ReadOutline(place, name));
  if (!series.latest) return series;
  RAFTKV_ASSIGN_OR_RETURN(series.changes, ListChanges(place, name));
  RAFTKV_RETURN_IF_ERROR(FindCalendar(place, &series));
  return series;
}

}  // namespace

bool IsFaultOfFile(const Status& status) {
  return status.code() == Code::kNotFound || status.code() == Code::kCorruption ||
         status.code() == Code::kFailedPrecondition;
}

Status AboutFile(const Place& place, const std::string& path, const Status& status) {
  const std::string file = place.name() + (place.name().ends_with('/') ? "" : "/") + path;
  if (status.code() == Code::kNotFound) return {status.code(), file + " is missing"};
  if (!IsFaultOfFile(status) || status.reason() == Reason::kBadBackupFile || IsLocked(status)) {
    return status;
  }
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
  return ReadDecoded(place, file.Path(series), kChangesFileBytesMax,
                     [&file](std::string_view bytes) { return DecodeChanges(file, bytes); });
}

StatusOr<std::vector<MarkName>> ListMarks(Place* place, const std::string& series) {
  RAFTKV_ASSIGN_OR_RETURN(const auto files, place->List(MarksFolder(series), ""));
  return ParseMarkNames(files);
}

std::vector<ChangesFile> Outermost(const std::vector<ChangesFile>& files) {
  std::vector<ChangesFile> kept;
  for (const ChangesFile& file : files) {
    if (!kept.empty() && kept.back().last == file.last) continue;
    while (!kept.empty() && kept.back().first >= file.first) kept.pop_back();
    kept.push_back(file);
  }
  return kept;
}

std::vector<ChangesFile> ChainAfter(const std::vector<ChangesFile>& files, Index index) {
  std::vector<ChangesFile> chain;
  for (const ChangesFile& file : Outermost(files)) {
    if (!file.Has(index + 1)) continue;
    chain.push_back(file);
    index = file.last;
  }
  return chain;
}

std::string Describe(const Moment& moment) {
  if (moment.time_ms == 0) return "revision " + std::to_string(moment.revision);
  const std::string time = FormatMoment(moment.time_ms);
  return moment.revision == 0 ? time : time + " (revision " + std::to_string(moment.revision) + ")";
}

bool Series::is_locked() const { return IsLocked(latest_fault); }

int64_t Series::BeganMs() const { return ParseSeriesName(name).value_or(SeriesName()).began_ms; }

int64_t Series::LastTimeMs() const {
  if (latest) return latest->time_ms();
  return std::max(
      {mark_name.time_ms, BeganMs(), copies.empty() ? 0 : MomentOf(copies.back()).time_ms});
}

bool Series::Supersedes(const Series& other) const {
  if (!id().none() && id() == other.id() && last() > other.last() && AreOfOneLog(other, *this))
    return true;
  const auto seen = label.known.find(other.name);
  return seen != label.known.end() && seen->second == other.mark_name.number &&
         !other.label.known.contains(name);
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
  return {calendar.empty() ? 0 : calendar.TimeOfEntry(copy.position.index, copy.clock_ms),
          copy.revision};
}

uint64_t Series::bytes() const {
  uint64_t sum = 0;
  for (const FullCopy& copy : copies) sum += copy.stored.bytes;
  for (const ChangesFile& file : changes) sum += file.stored.bytes;
  return sum;
}

Status ErrMissingAfter(const Place& place, const Series& series, Index index) {
  return AboutFile(place, series.MissingAfter(index).Path(series.name), {Code::kNotFound, ""});
}

StatusOr<Series> ReadMarks(Place* place, const std::string& name) {
  Series series;
  series.name = name;
  series.cluster = ParseSeriesName(name).value_or(SeriesName()).cluster;
  series.label.history.cluster = series.cluster;
  // A mark that was listed may have been deleted since, because there are newer ones.
  for (int tries = 0; tries < 5; ++tries) {
    RAFTKV_RETURN_IF_ERROR(TakeNewestMark(place, &series));
    if (series.mark_name.number == 0 || series.latest_fault.code() != Code::kNotFound) break;
  }
  // A history got its id only when no member wrote format 1 any more.
  if (series.id().none()) RAFTKV_RETURN_IF_ERROR(TakeLatestOfFormat1(place, &series));
  return series;
}

StatusOr<std::vector<Series>> ReadAllMarks(Place* place, ClusterId cluster) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<std::string> folders, place->Folders());
  std::vector<Series> all;
  for (const std::string& folder : folders) {
    const std::optional<SeriesName> name = ParseSeriesName(folder);
    if (!name || name->cluster != cluster) continue;
    RAFTKV_ASSIGN_OR_RETURN(all.emplace_back(), ReadMarks(place, folder));
  }
  return all;
}

StatusOr<std::vector<Series>> ReadAllEnds(Place* place, ClusterId cluster) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<std::string> folders, place->Folders());
  std::vector<Series> all;
  for (const std::string& folder : folders) {
    const std::optional<SeriesName> name = ParseSeriesName(folder);
    if (!name) continue;
    StatusOr<Series> series = ReadMarks(place, folder);
    const Code code = series.status().code();
    if (name->cluster != cluster && (code == Code::kPermissionDenied || code == Code::kIoError))
      continue;
    RAFTKV_RETURN_IF_ERROR(series.status());
    if (name->cluster == cluster && series->latest) {
      RAFTKV_ASSIGN_OR_RETURN(series->changes, ListChanges(place, folder, series->end()));
    }
    all.push_back(*std::move(series));
  }
  return all;
}

StatusOr<Series> ReadOutline(Place* place, const std::string& name) {
  // A mark is written after the copy that it names, and a copy after the changes before it. So they
  // are read in this order.
  RAFTKV_ASSIGN_OR_RETURN(Series series, ReadMarks(place, name));
  RAFTKV_ASSIGN_OR_RETURN(series.copies, ListCopies(place, name));
  if (!series.latest) {
    RAFTKV_ASSIGN_OR_RETURN(series.changes, ListChanges(place, name));
  }
  if (series.is_locked()) return series;
  RAFTKV_RETURN_IF_ERROR(FindCalendar(place, &series));
  if (!series.has_label && !series.copies.empty()) {
    series.label.peer_urls = PeerUrlsInCopy(place, series.copies.back().Path(name));
  }
  return series;
}

// The cluster may delete files between two listings, so a gap counts only if it is seen twice.
StatusOr<Series> ReadSeries(Place* place, const std::string& name) {
  std::optional<Index> gap_before;
  for (int tries = 1;; ++tries) {
    RAFTKV_ASSIGN_OR_RETURN(Series series, ReadSeriesOnce(place, name));
    const Index reach =
        series.copies.empty() ? Index() : series.Reach(series.copies.front().position.index);
    if (!series.HasOrHadCopy() || reach >= series.end() || gap_before == reach || tries == 10) {
      return series;
    }
    gap_before = reach;
  }
}

StatusOr<std::vector<Series>> ReadOtherOutlines(Place* place, const std::string& own,
                                                const std::vector<Series>& known) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<std::string> folders, place->Folders());
  std::vector<Series> others;
  for (const std::string& folder : folders) {
    if (folder == own || !ParseSeriesName(folder)) continue;
    const auto old = std::ranges::find(known, folder, &Series::name);
    if (old != known.end() && old->HasOrHadCopy()) {
      others.push_back(*old);
    } else {
      RAFTKV_ASSIGN_OR_RETURN(others.emplace_back(), ReadOutline(place, folder));
    }
  }
  return others;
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
                      "; name the directory or URL that raftkvd has as --backup-to");
  }
  std::ranges::stable_sort(catalog, {}, &Series::LastTimeMs);
  // A wrong clock must not put a series before one that it has replaced.
  for (auto later = catalog.begin(); later != catalog.end(); ++later) {
    const auto successor = std::find_if(
        catalog.begin(), later, [&](const Series& each) { return each.Supersedes(*later); });
    std::rotate(successor, later, later + 1);
  }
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
  return faults;
}

}  // namespace raftkv::backup
