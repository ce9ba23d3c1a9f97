#include "backup/shipper.h"

#include <algorithm>
#include <utility>

#include "backup/catalog.h"
#include "common/mutation.h"

namespace raftkv::backup {
namespace {

bool IsCommand(const Entry& entry) { return entry.kind == EntryKind::kCommand; }

Status ErrLogIsCut() { return {Code::kOutOfRange, "the log no longer has these entries"}; }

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

StatusOr<std::vector<Entry>> Shipper::ReadBatch(Index from, Index applied) const {
  std::vector<Entry> batch;
  for (; from <= applied && std::ranges::none_of(batch, IsCommand); from = batch.back().index + 1) {
    RAFTKV_ASSIGN_OR_RETURN(std::vector<Entry> more, ReadLog(from, applied, options_.file_bytes));
    std::ranges::move(more, std::back_inserter(batch));
  }
  while (!batch.empty() && !IsCommand(batch.back())) batch.pop_back();
  return batch;
}

Status Shipper::ShipFiles(Index applied) {
  if (Mutated(Mutation::kShipUncommitted) && ReadLog(applied + 1, applied + 1, 0).ok()) ++applied;
  while (true) {
    Changes changes;
    RAFTKV_ASSIGN_OR_RETURN(changes.entries, ReadBatch(at_.next, applied));
    if (changes.entries.empty()) return Status::Ok();
    changes.calendar = source_->calendar();
    const ChangesFile file{at_.next, changes.entries.back().index};
    const std::string bytes = EncodeChanges(changes);
    if (Mutated(Mutation::kFailedPutCounts)) at_.next = file.last + 1;
    Status written = WriteWhole(place_, file.Path(series()), bytes);
    if (written.code() == Code::kAlreadyExists) {
      // Another member may have shipped it, or an earlier try whose answer was lost.
      RAFTKV_ASSIGN_OR_RETURN(const Match match, MatchFile(series(), file, applied));
      if (match == Match::kSame) written = Status::Ok();
      if (match != Match::kSame) Abandon();
    }
    RAFTKV_RETURN_IF_ERROR(written);
    at_.mark.latest.last_file = file;
    at_.next = file.last + 1;
    at_.stored_since_copy += bytes.size();
    at_.saved_since_copy += std::max<uint64_t>(changes.bytes(), bytes.size()) - bytes.size();
    bytes_written_ += bytes.size();
  }
}

Status Shipper::CheckEnd(const store::AppliedRecord& applied) {
  const Index end = last_file().last;
  RAFTKV_ASSIGN_OR_RETURN(std::vector<ChangesFile> files, ListChanges(place_, series(), end));
  if (files.empty() && !end.none() && at_.missed != end) {
    RAFTKV_ASSIGN_OR_RETURN(const bool is_there, IsStillThere(series()));
    is_suspicious_ = true;
    if (!is_there) return FindSeries(applied);
    at_.missed = end;
  }
  std::erase_if(files, [this](const ChangesFile& file) { return file.last < at_.next; });
  if (files.empty()) return Status::Ok();
  // Somebody else has written: another member, or a copy of this node with other entries.
  at_.stored_end = files.back().last;
  RAFTKV_ASSIGN_OR_RETURN(const Match match,
                          MatchFile(series(), files.front(), applied.position.index));
  return match == Match::kDifferent ? LeaveSeries(applied) : Status::Ok();
}

Status Shipper::Ship(const store::AppliedRecord& applied) {
  const Index index = applied.position.index;
  if (series().empty() || at_.next < source_->log_first() ||
      FollowsRollback(at_.mark.label.history, source_->history())) {
    RAFTKV_RETURN_IF_ERROR(FindSeries(applied));
  } else if (options_.quiet_ms == 0 || index != at_.marked) {
    RAFTKV_RETURN_IF_ERROR(CheckEnd(applied));
  }
  if (last_file().last > index) return {Code::kCancelled, "the backup is newer than this state"};
  return ShipFiles(index);
}

Status Shipper::TakeCopies(std::vector<FullCopy> copies) {
  Latest& latest = at_.mark.latest;
  const std::string newest = copies.empty() ? "" : copies.back().Name();
  const uint64_t bytes = copies.empty() ? 0 : copies.back().stored.bytes;
  const bool is_known = !at_.copies.empty() && at_.copies.back().Name() == newest;
  if (!copies.empty() && !is_known) {
    // Other members may have shipped some of it.
    RAFTKV_ASSIGN_OR_RETURN(const std::vector<ChangesFile> files,
                            ListChanges(place_, series(), copies.back().position.index + 1));
    at_.stored_since_copy = at_.saved_since_copy = 0;
    for (const ChangesFile& file : Outermost(files)) at_.stored_since_copy += file.stored.bytes;
  }
  if (copies.empty()) {
    // The mark goes on naming the lost copy, or readers would take an older series for the newest.
    if (!at_.copies.empty()) is_suspicious_ = true;
  } else if (newest != latest.newest_copy || latest.copy_bytes == 0) {
    if (newest < latest.newest_copy) is_suspicious_ = true;
    latest.newest_copy = newest;
    latest.copy_bytes = bytes;
  } else if (is_known ? copies.back().stored != at_.copies.back().stored
                      : bytes != latest.copy_bytes) {
    is_suspicious_ = true;
  }
  at_.copies = std::move(copies);
  return Status::Ok();
}

void Shipper::OnCopyWritten() {
  at_.mark.latest.copy_bytes = 0;
  at_.next_mark_ms = at_.next_listing_ms = 0;
}

Status Shipper::WriteMark(const store::AppliedRecord& applied, uint64_t clock_ms,
                          uint64_t quiet_ms) {
  auto& [name, latest, label] = at_.mark;
  latest.revision = applied.revision;
  latest.clock_ms = clock_ms;
  latest.calendar = source_->calendar();
  latest.quiet_ms = quiet_ms;
  // An id is never replaced: this member may not have learned it yet.
  const ClusterHistory history = source_->history();
  if (label.history.id.none() || label.history.id == history.id) label.history = history;
  Site site = source_->site();
  label.peer_urls = std::move(site.peer_urls);
  label.removed_urls = std::move(site.removed_urls);
  label.owner = std::move(site.addresses);
  label.lineage = source_->lineage();
  label.is_accepted = label.is_accepted || source_->is_accepted();
  UpdateKnown();
  label.key_id = place_->key_id();
  if (label.lost_ms == kLostJustNow) label.lost_ms = latest.time_ms();
  name = {std::max(name.index, applied.position.index), name.number + 1, latest.time_ms()};
  return WriteWhole(place_, name.Path(series()), EncodeMark(at_.mark));
}

StatusOr<Latest> Shipper::ShipAndMark(const store::AppliedRecord& applied, uint64_t clock_ms,
                                      Marking marking) {
  const Index index = applied.position.index;
  // If a member had shipped that entry, the read barrier would have waited for it.
  if (at_.stored_end > index) RAFTKV_RETURN_IF_ERROR(LeaveSeries(applied));
  if (source_->is_accepted() && !at_.mark.label.is_accepted) at_.next_mark_ms = 0;
  if (index == at_.marked && clock_ms < at_.next_mark_ms && marking == Marking::kIfDue) {
    return at_.mark.latest;
  }
  at_.next_mark_ms = 0;
  RAFTKV_RETURN_IF_ERROR(Ship(applied));
  if (options_.quiet_ms == 0 || clock_ms >= at_.next_listing_ms) {
    RAFTKV_ASSIGN_OR_RETURN(std::vector<FullCopy> copies, ListCopies(place_, series()));
    if (copies.empty() && !at_.copies.empty()) {
      is_suspicious_ = true;
      RAFTKV_RETURN_IF_ERROR(FindSeries(applied));
      RAFTKV_RETURN_IF_ERROR(Ship(applied));
      RAFTKV_ASSIGN_OR_RETURN(copies, ListCopies(place_, series()));
    }
    RAFTKV_RETURN_IF_ERROR(TakeCopies(std::move(copies)));
    at_.next_listing_ms = clock_ms + options_.quiet_ms;
  }
  RAFTKV_RETURN_IF_ERROR(
      WriteMark(applied, clock_ms, marking == Marking::kLast ? 0 : options_.quiet_ms));
  // One more mark follows the last change, because people often ask for a time just after a write.
  if (index == at_.marked && options_.quiet_ms > 0) at_.next_mark_ms = clock_ms + options_.quiet_ms;
  at_.marked = index;
  return at_.mark.latest;
}

Status Shipper::ShipRest(const std::string& series, Index shipped,
                         const store::AppliedRecord& applied) {
  const Index index = applied.position.index;
  const StatusOr<std::vector<Entry>> rest = ReadBatch(shipped + 1, index);
  if (rest.ok() && rest->empty()) return Status::Ok();
  if (series != at_.series) {
    RAFTKV_ASSIGN_OR_RETURN(Mark mark, MarkOf(series));
    RAFTKV_ASSIGN_OR_RETURN(const bool has_end, FindEnd(series, &mark));
    if (has_end && std::max(mark.latest.last_file.last, mark.name.index) >= index) {
      return Status::Ok();
    }
    Match match = Match::kUnknown;
    if (has_end && HasOwnKey(mark.label)) {
      RAFTKV_ASSIGN_OR_RETURN(match, MatchEnd(series, mark.latest.last_file, index));
    }
    if (match != Match::kSame) {
      return {Code::kFailedPrecondition, "this member's log and key don't continue " + series};
    }
    ContinueSeries(series, std::move(mark));
  }
  RAFTKV_RETURN_IF_ERROR(ShipFiles(index));
  // Whatever was acknowledged before the last command got its stamp lies before it in the log.
  return WriteMark(applied, applied.time_ms, options_.quiet_ms);
}

bool Shipper::IsCopyDue(uint64_t clock_ms) const {
  if (at_.copies.empty()) return true;
  const FullCopy& newest = at_.copies.back();
  const bool has_grown =
      at_.stored_since_copy + at_.saved_since_copy >= options_.changes_bytes_min &&
      at_.stored_since_copy >= 4 * newest.stored.bytes;
  return newest.position.index < last_file().last &&
         (has_grown || clock_ms >= newest.clock_ms + options_.full_every_ms);
}

}  // namespace raftkv::backup
