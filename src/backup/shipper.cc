#include "backup/shipper.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "backup/catalog.h"
#include "common/log.h"
#include "common/mutation.h"

namespace raftkv::backup {
namespace {

bool IsCommand(const Entry& entry) { return entry.kind == EntryKind::kCommand; }

Status ErrLogIsCut() { return {Code::kOutOfRange, "the log no longer has these entries"}; }

// A recovered node's log continues its parent's series, but the parent may still run.
bool EndsBeforeRecovery(const ChangesFile& last, const ClusterHistory& history) {
  return history.origin == HistoryOrigin::kRecovered && !history.ancestors.empty() &&
         last.last <= history.ancestors.front().position.index;
}

}  // namespace

StatusOr<std::vector<Entry>> Shipper::ReadLog(Index from, Index to, uint64_t bytes_max) const {
  if (from < source_->log_first()) return ErrLogIsCut();
  std::vector<Entry> entries;
  const Status read = source_->log().Read(from, to, bytes_max, &entries);
  // What lies before the log's start may be gone by now, or may never have been committed.
  if (from < source_->log_first()) return ErrLogIsCut();
  RAFTKV_RETURN_IF_ERROR(read);
  return entries;
}

// Index and term are not enough to tell logs apart: a cluster that is made anew with the same flags
// has the same id, and counts from the start again. But each command has a random request id.
StatusOr<Shipper::Match> Shipper::MatchFile(const std::string& series, const ChangesFile& file,
                                            Index applied) {
  const Index index = std::min(file.last, applied);
  if (index < file.first || index < source_->log_first()) return Match::kUnknown;
  const StatusOr<Changes> changes = ReadChanges(place_, series, file);
  if (!changes.ok() && !IsFaultOfFile(changes.status())) return changes.status();
  const StatusOr<std::vector<Entry>> own = ReadLog(index, index, 0);
  if (!own.ok() && own.status().code() != Code::kOutOfRange) return own.status();
  if (!changes.ok() || !own.ok()) return Match::kUnknown;
  const Entry& stored = changes->entries[index - file.first];
  const bool is_same = stored.term == own->front().term && stored.bytes() == own->front().bytes();
  return is_same ? Match::kSame : Match::kDifferent;
}

StatusOr<Shipper::Match> Shipper::MatchSeries(const std::string& series, Index applied,
                                              ChangesFile* last) {
  const StatusOr<Latest> latest = ReadLatest(place_, series);
  if (!latest.ok() && !IsFaultOfFile(latest.status())) return latest.status();
  const Index marked = latest.ok() ? latest->last_file.last : Index();
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<ChangesFile> files,
                          ListChanges(place_, series, marked));
  if (files.empty()) return marked > applied ? Match::kDifferent : Match::kUnknown;
  *last = files.back();
  if (last->last > applied) return Match::kDifferent;
  RAFTKV_ASSIGN_OR_RETURN(const Match match, MatchFile(series, *last, applied));
  if (match != Match::kSame) return match;
  RAFTKV_ASSIGN_OR_RETURN(const bool fits, ContinuesCopies(series, last->last, applied));
  return fits ? Match::kSame : Match::kUnknown;
}

// The newest copy may include entries after the last command. A restore skips as many of this log.
StatusOr<bool> Shipper::ContinuesCopies(const std::string& series, Index end, Index applied) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<FullCopy> copies, ListCopies(place_, series));
  if (copies.empty() || copies.back().position.index <= end) return true;
  const LogPosition position = copies.back().position;
  if (position.index > applied) return false;
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<Entry> between,
                          ReadLog(end + 1, position.index, kChangesFileBytes));
  return between.back().position() == position && std::ranges::none_of(between, IsCommand);
}

void Shipper::Forget() {
  series_.clear();
  diverged_from_.clear();
  labelled_.reset();
  stored_end_ = Index();
  copies_.clear();
  bytes_since_copy_ = 0;
}

Status Shipper::FindSeries(const store::AppliedRecord& applied) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<std::string> folders, place_->Folders());
  const ClusterHistory history = source_->history();
  const Index index = applied.position.index;
  bool has_others = false;
  for (const std::string& folder : std::views::reverse(folders)) {
    const std::optional<SeriesName> name = ParseSeriesName(folder);
    if (!name || name->cluster != options_.cluster) continue;
    has_others = true;
    const StatusOr<Label> stored = ReadLabel(place_, folder);
    if (!stored.ok() && !IsFaultOfFile(stored.status())) return stored.status();
    const Label label = stored.ok() ? *stored : Label();
    const HistoryId id = label.history.id;
    if (!id.none() && !history.id.none() && id != history.id) continue;
    ChangesFile last;
    RAFTKV_ASSIGN_OR_RETURN(const Match match, MatchSeries(folder, index, &last));
    if (match == Match::kDifferent) diverged_from_.insert(folder);
    if (match != Match::kSame || (id.none() && EndsBeforeRecovery(last, history))) continue;
    // A deposed leader may have taken its successor's entries for those of another log.
    for (const std::string& other : label.diverged_from) {
      ChangesFile unused;
      RAFTKV_ASSIGN_OR_RETURN(const Match again, MatchSeries(other, index, &unused));
      if (again != Match::kSame) diverged_from_.insert(other);
    }
    series_ = folder;
    last_file_ = last;
    next_ = Mutated(Mutation::kShipFromApplied) ? index + 1 : last.last + 1;
    LogInfo("the backup goes on series={} index={}", series_, next_.value());
    return Status::Ok();
  }
  RAFTKV_RETURN_IF_ERROR(BeginSeries(applied));
  if (has_others) {
    LogWarning("this log continues no series in {}, so the backup begins anew series={}",
               place_->name(), series_);
  } else {
    LogInfo("the backup begins series={}", series_);
  }
  return Status::Ok();
}

// Begins with the last command, if the log has one, so that the next leader can know the series.
Status Shipper::BeginSeries(const store::AppliedRecord& applied) {
  next_ = applied.position.index + 1;
  for (Index index = applied.position.index; !index.none(); index = index - 1) {
    const StatusOr<std::vector<Entry>> entry = ReadLog(index, index, 0);
    if (entry.status().code() == Code::kOutOfRange) break;
    RAFTKV_RETURN_IF_ERROR(entry.status());
    if (!IsCommand(entry->front())) continue;
    next_ = index;
    break;
  }
  const int64_t time_ms = source_->calendar().TimeOfEntry(applied.position.index, applied.time_ms);
  series_ = NameSeries({options_.cluster, time_ms}, static_cast<uint32_t>(source_->Random()));
  last_file_ = {};
  return Status::Ok();
}

StatusOr<bool> Shipper::ShipFile(Index applied) {
  if (Mutated(Mutation::kShipUncommitted) && ReadLog(applied + 1, applied + 1, 0).ok()) ++applied;
  Changes changes;
  // Entries after the last command wait for the next one. They change no data.
  for (Index from = next_; from <= applied && std::ranges::none_of(changes.entries, IsCommand);
       from = changes.entries.back().index + 1) {
    RAFTKV_ASSIGN_OR_RETURN(std::vector<Entry> more, ReadLog(from, applied, options_.file_bytes));
    std::ranges::move(more, std::back_inserter(changes.entries));
  }
  while (!changes.entries.empty() && !IsCommand(changes.entries.back())) changes.entries.pop_back();
  if (changes.entries.empty()) return false;
  changes.calendar = source_->calendar();
  const ChangesFile file{next_, changes.entries.back().index};
  const std::string bytes = EncodeChanges(changes);
  if (Mutated(Mutation::kFailedPutCounts)) next_ = file.last + 1;
  RAFTKV_RETURN_IF_ERROR(WriteWhole(place_, file.Path(series_), bytes));
  last_file_ = file;
  next_ = file.last + 1;
  bytes_since_copy_ += bytes.size();
  bytes_written_ += bytes.size();
  return true;
}

StatusOr<bool> Shipper::HasOtherWriter(Index applied) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<ChangesFile> files,
                          ListChanges(place_, series_, next_));
  if (files.empty()) return false;
  stored_end_ = files.back().last;
  RAFTKV_ASSIGN_OR_RETURN(const Match match, MatchFile(series_, files.front(), applied));
  return match == Match::kDifferent;
}

Status Shipper::LeaveSeries(const store::AppliedRecord& applied) {
  LogWarning("a copy of this node writes to the same backup, so this one leaves series={}",
             series_);
  std::set<std::string> diverged_from = diverged_from_;
  diverged_from.insert(series_);
  Forget();
  diverged_from_ = std::move(diverged_from);
  return BeginSeries(applied);
}

Status Shipper::UpdateLabel() {
  const Label label{source_->history(), PeerUrlsOf(source_->membership()), diverged_from_};
  if (labelled_ == label) return Status::Ok();
  const StatusOr<Label> stored = ReadLabel(place_, series_);
  if (!stored.ok() && !IsFaultOfFile(stored.status())) return stored.status();
  // An id is never replaced: this member may not have learned it yet. Nor is a newer version's file.
  const bool is_kept = stored.ok() ? *stored == label || (!stored->history.id.none() &&
                                                          stored->history.id != label.history.id)
                                   : stored.status().code() == Code::kFailedPrecondition;
  if (!is_kept) RAFTKV_RETURN_IF_ERROR(WriteWhole(place_, LabelPath(series_), EncodeLabel(label)));
  labelled_ = label;
  return Status::Ok();
}

Status Shipper::Ship(const store::AppliedRecord& applied) {
  if (series_.empty() || next_ < source_->log_first()) {
    Forget();
    RAFTKV_RETURN_IF_ERROR(FindSeries(applied));
  } else {
    RAFTKV_ASSIGN_OR_RETURN(const bool is_shared, HasOtherWriter(applied.position.index));
    if (is_shared) RAFTKV_RETURN_IF_ERROR(LeaveSeries(applied));
  }
  RAFTKV_RETURN_IF_ERROR(UpdateLabel());
  while (true) {
    RAFTKV_ASSIGN_OR_RETURN(const bool has_written, ShipFile(applied.position.index));
    if (!has_written) return Status::Ok();
  }
}

StatusOr<Latest> Shipper::ShipAndMark(const store::AppliedRecord& applied, uint64_t clock_ms) {
  // If a member had shipped that entry, the read barrier would have waited for it.
  if (stored_end_ > applied.position.index) RAFTKV_RETURN_IF_ERROR(LeaveSeries(applied));
  RAFTKV_RETURN_IF_ERROR(Ship(applied));
  // Asks each time, so that a place that somebody has emptied gets a new copy.
  RAFTKV_ASSIGN_OR_RETURN(std::vector<FullCopy> copies, ListCopies(place_, series_));
  const std::string newest = copies.empty() ? "" : copies.back().Name();
  if (newest != (copies_.empty() ? "" : copies_.back().Name())) {
    labelled_.reset();
    RAFTKV_RETURN_IF_ERROR(UpdateLabel());
  }
  Latest latest{last_file_, newest, applied.revision, clock_ms, source_->calendar()};
  RAFTKV_RETURN_IF_ERROR(WriteWhole(place_, LatestPath(series_), EncodeLatest(latest)));
  if (!copies.empty() && (copies_.empty() || copies_.back().Name() != newest)) {
    RAFTKV_RETURN_IF_ERROR(CountBytesSince(copies.back()));
  }
  copies_ = std::move(copies);
  return latest;
}

Status Shipper::CountBytesSince(const FullCopy& copy) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<ChangesFile> files,
                          ListChanges(place_, series_, copy.position.index + 1));
  bytes_since_copy_ = 0;
  for (const ChangesFile& file : files) bytes_since_copy_ += file.bytes;
  return Status::Ok();
}

bool Shipper::IsCopyDue(uint64_t clock_ms) const {
  if (copies_.empty()) return true;
  const FullCopy& newest = copies_.back();
  return newest.position.index < last_file_.last &&
         (clock_ms >= newest.clock_ms + options_.full_every_ms ||
          bytes_since_copy_ >= std::max(options_.changes_bytes_min, 4 * newest.bytes));
}

Status WriteFullCopy(Place* place, const std::string& series, const store::SnapshotHeader& header,
                     const std::function<Status(const store::WritePiece&)>& produce) {
  const FullCopy copy{header.applied.position, header.applied.revision, header.applied.time_ms};
  RAFTKV_ASSIGN_OR_RETURN(const std::unique_ptr<Upload> upload,
                          place->Begin(copy.Path(series), header.bytes_expected));
  RAFTKV_RETURN_IF_ERROR(produce([&](std::string_view piece) { return upload->Write(piece); }));
  return upload->Finish();
}

}  // namespace raftkv::backup
